# A verifier beside each data node of the cubefs-helm chart. See docs/operating/verifiers.md.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: cfs-verifier
  namespace: cubefs
spec:
  selector:
    matchLabels: {app: cfs-verifier}
  template:
    metadata:
      labels: {app: cfs-verifier}
    spec:
      nodeSelector:
        component.cubefs.io/datanode: enabled
      hostNetwork: true
      automountServiceAccountToken: false
      containers:
        - name: verifier
          image: REGISTRY/cfs-server:cfs-master
          command: [/cfs/bin/cfs-master, verifier, --node, "$(HOST_IP):17310", --key-file, /etc/verifier/key]
          env:
            - name: HOST_IP
              valueFrom:
                fieldRef: {fieldPath: status.hostIP}
          readinessProbe:
            tcpSocket: {port: 17350}
          resources:
            requests: {cpu: 100m, memory: 64Mi}
            limits: {memory: 512Mi}
          securityContext:
            runAsUser: 65534
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
          volumeMounts:
            - {name: key, mountPath: /etc/verifier, readOnly: true}
      volumes:
        - name: key
          secret: {secretName: cfs-verifier}
