# One member of a cluster, on the node that has its address. Write the addresses and the names of your nodes instead of these, then:
#   trireme keygen cluster.key && kubectl create secret generic trireme --from-file=cluster.key
#   for id in 0 1 2; do sed "s/MEMBER/$id/g; s/NODE/node$id/g" Tuning/kubernetes.yaml | kubectl apply -f -; done
# Without users, a member serves only the clients on its own node. docs/operating/security.md says how to let others in.
# A member keeps its address and its disk, so it has a Deployment of its own, and uses the node's network.
apiVersion: v1
kind: ConfigMap
metadata:
  name: trireme
data:
  cluster.json: |
    {"clusterID": "5f0d3c1a9b7e4f6280d1c2b3a4958677", "interface": "eth0", "keyFile": "/etc/trireme-key/cluster.key", "members": [
      {"id": 0, "address": "10.0.0.1", "respPort": 6379},
      {"id": 1, "address": "10.0.0.2", "respPort": 6379},
      {"id": 2, "address": "10.0.0.3", "respPort": 6379}]}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: trireme-MEMBER
spec:
  replicas: 1
  strategy:
    type: Recreate  # two processes must never have one directory
  selector:
    matchLabels:
      app: trireme-MEMBER
  template:
    metadata:
      labels:
        app: trireme-MEMBER
    spec:
      hostNetwork: true
      nodeSelector:
        kubernetes.io/hostname: NODE
      containers:
        - name: trireme
          image: trireme
          # The image is built locally, and no registry has it.
          imagePullPolicy: Never
          # --format prepares only an empty volume. The replica then joins the cluster, or founds it once all members run.
          command: [trireme, serve, --config, /etc/trireme/cluster.json, --replica, "MEMBER", --data, /data, --format]
          readinessProbe:
            exec:
              command: [trireme, status, --ready, /data]
          # With io_uring, which is about a tenth faster:
          # securityContext:
          #   seccompProfile: {type: Unconfined}
          volumeMounts:
            - {name: settings, mountPath: /etc/trireme}
            - {name: key, mountPath: /etc/trireme-key}
            - {name: data, mountPath: /data}
      volumes:
        - name: settings
          configMap: {name: trireme}
        - name: key
          secret: {secretName: trireme, defaultMode: 0400}
        - name: data
          hostPath: {path: /var/lib/trireme, type: DirectoryOrCreate}
