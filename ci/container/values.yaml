# For the chart cubefs-helm: helm install cubefs ./cubefs -f values.yaml -f ci/container/values.yaml
# Do not give it to a release that runs Go masters: cfs-master refuses their directories. Stop all of them and
# import their stores first, as docs/takeover.md says under "In Kubernetes".
image:
  # What ci/container/Containerfile builds. Data nodes and meta nodes run from it too, with the programs of CubeFS.
  server: REGISTRY/cfs-server:cfs-master
