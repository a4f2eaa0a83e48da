# Values for the cubefs-helm chart: helm install cubefs ./cubefs -f values.yaml -f ci/container/values.yaml
# Do not apply them to a release that runs Go masters: cfs-master refuses their directories. Stop all Go masters
# and import their stores first; see "Kubernetes" in docs/operating/takeover.md.
image:
  # Built from ci/container/Containerfile. Data nodes and meta nodes use it too, with the CubeFS binaries.
  server: REGISTRY/cfs-server:cfs-master
