# A cluster of three members. docs/operating/containers.md has the commands that make its secret, and says what has been tested.
apiVersion: v1
kind: Service
metadata:
  name: trireme
spec:
  clusterIP: None
  # A member is ready only with a quorum, so the members have to find each other before that.
  publishNotReadyAddresses: true
  selector:
    app: trireme
  ports:
    - {name: resp, port: 6379}
    - {name: admin, port: 7401}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: trireme
spec:
  # Two of three members are a quorum.
  maxUnavailable: 1
  selector:
    matchLabels:
      app: trireme
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: trireme
spec:
  serviceName: trireme
  # The cluster file lists the members, so this number alone changes nothing of the cluster.
  replicas: 3
  # A new cluster begins only once all its members run, so no pod may wait for another one.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app: trireme
  template:
    metadata:
      labels:
        app: trireme
    spec:
      # Two members on one node would fail together.
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app: trireme
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        # Root owns the secret's files and the volume. This group may read the first, and write the second.
        fsGroup: 10001
        # Otherwise each start would open the data's files to the group.
        fsGroupChangePolicy: OnRootMismatch
        # It forbids io_uring. With Unconfined, a replica is about a tenth faster.
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: trireme
          image: trireme
          imagePullPolicy: IfNotPresent
          env:
            - name: ID
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}
          # --format prepares only an empty volume. The replica then joins the cluster, or founds it once all members run.
          command:
            - trireme
            - serve
            - --config=/etc/trireme/cluster.json
            - --replica=$(ID)
            - --data=/data/replica
            - --format
            - --tls-certificate=/etc/trireme/$(ID).pem
            - --tls-private-key=/etc/trireme/$(ID).key
            - --log-format=json
          # There is no liveness probe: a replica that fails ends its process, and a restart would not help one that loads its state.
          readinessProbe:
            exec:
              command: [trireme, status, --ready, /data/replica]
            periodSeconds: 2
            timeoutSeconds: 5
          resources:
            # The state is in memory, so add its size. A limit on CPUs would pause the replica.
            requests: {cpu: "2", memory: 2Gi}
            limits: {memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: settings, mountPath: /etc/trireme, readOnly: true}
            - {name: data, mountPath: /data}
      volumes:
        - name: settings
          # 288 is the mode 0440.
          secret: {secretName: trireme, defaultMode: 288}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
