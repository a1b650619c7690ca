# Three servers of Quorate, without TLS inside the cluster's network. For TLS mount certificates and
# set QUORATE_CLIENT_TLS_CERT etc. docs/guides/kubernetes.md has the steps.
apiVersion: v1
kind: Service
metadata:
  name: quorate-servers
  labels: {app: quorate}
spec:
  # Servers must resolve each other's names before they are ready.
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: quorate}
  ports:
    - {name: client, port: 2379}
    - {name: peer, port: 2380}
---
apiVersion: v1
kind: Service
metadata:
  name: quorate
  labels: {app: quorate}
spec:
  selector: {app: quorate}
  ports:
    - {name: client, port: 2379}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: quorate
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: quorate}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: quorate
spec:
  serviceName: quorate-servers
  replicas: 3
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: quorate}
  template:
    metadata:
      labels: {app: quorate}
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "2381"
    spec:
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        runAsNonRoot: true
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app: quorate}
      containers:
        - name: quorate
          # Build it from packaging/Containerfile.
          image: quorate:latest
          args: ["server"]
          env:
            - name: QUORATE_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            # The cluster id follows from this list and the token. Never change them for servers
            # that have data.
            - name: QUORATE_INITIAL_CLUSTER
              value: >-
                quorate-0=quorate-0.quorate-servers.$(NAMESPACE).svc:2380,
                quorate-1=quorate-1.quorate-servers.$(NAMESPACE).svc:2380,
                quorate-2=quorate-2.quorate-servers.$(NAMESPACE).svc:2380
            - name: QUORATE_CLUSTER_TOKEN
              valueFrom:
                configMapKeyRef: {name: quorate, key: cluster-token}
            # For a pod that was removed and added again, after it lost its volume.
            - {name: QUORATE_JOIN, value: "http://quorate.$(NAMESPACE).svc:2379"}
            - {name: QUORATE_DATA_DIR, value: /var/lib/quorate/data}
            - {name: QUORATE_CLIENT_LISTEN, value: "0.0.0.0:2379"}
            - {name: QUORATE_PEER_LISTEN, value: "0.0.0.0:2380"}
            - {name: QUORATE_METRICS_LISTEN, value: "0.0.0.0:2381"}
            - {name: QUORATE_INSECURE, value: "true"}
          ports:
            - {name: client, containerPort: 2379}
            - {name: peer, containerPort: 2380}
            - {name: metrics, containerPort: 2381}
          lifecycle:
            # Paces a rollout, so that DNS caches learn one pod's address before the next changes.
            # Some releases of Kubernetes ignore minReadySeconds for parallel pods.
            preStop:
              exec: {command: ["sleep", "30"]}
          startupProbe:
            httpGet: {path: /livez, port: metrics}
            failureThreshold: 120
            periodSeconds: 5
          livenessProbe:
            # Not readiness: restarting a server does not bring a majority back.
            httpGet: {path: /livez, port: metrics}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            # Nodes that reconnect to a cut-off server wait there, so it must leave the Service soon.
            periodSeconds: 1
            failureThreshold: 2
            timeoutSeconds: 3
          resources:
            requests: {cpu: 500m, memory: 512Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/quorate}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 20Gi}
