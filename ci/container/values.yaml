# Values for the cubefs-helm chart: helm install cubefs ./cubefs -f values.yaml -f ci/container/values.yaml
# For a release that runs Go masters, see "Kubernetes" in docs/operating/takeover.md.
image:
  # Built from ci/container/Containerfile. Data nodes and meta nodes use it too, with the CubeFS binaries.
  server: REGISTRY/cfs-server:cfs-master
csi:
  storageClass:
    otherParameters:
      # Otherwise the driver invents an owner per call, and a retry stores the wrong one.
      owner: csi
# Add to your own values, for each data node (1: SSD, 2: HDD):
# datanode:
#   config_override: |
#     {"10.0.1.1": {"mediaType": 1}}
