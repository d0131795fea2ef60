# Three nodes that share the keys. Build the image (server/deploy/Containerfile), push it to your registry,
# and write its name below. Then create a password and a key for the cluster, and start the nodes:
#
#   corral keygen cluster.key
#   kubectl create secret generic corral --from-file=cluster.key --from-literal=password.conf="requirepass $(openssl rand -hex 24)"
#   kubectl apply -f server/deploy/kubernetes.yaml
#
# Clients connect to corral:6379 or corral:11211. Every node answers for every key.
#
# `make manifest` writes this file from the Helm chart, which can do more: see docs/INSTALL.md.
---
# When you drain machines, only one node stops at a time, so that it can hand over its keys.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: corral
  labels:
    app: corral
    app.kubernetes.io/name: corral
    app.kubernetes.io/instance: corral
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app: corral
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: corral
  labels:
    app: corral
    app.kubernetes.io/name: corral
    app.kubernetes.io/instance: corral
data:
  corral.conf: |
    bind * -::*
    maxmemory 0
    http-port 8080
    include /etc/corral/secret/password.conf
    cluster-enabled yes
    cluster-secret-file /etc/corral/secret/cluster.key
    # The nodes look for each other here, and these pods vote. Name five of them if you have five or more.
    cluster-seeds corral-0.corral-nodes corral-1.corral-nodes corral-2.corral-nodes
    cluster-config-file /var/lib/corral/cluster.state
---
apiVersion: v1
kind: Service
metadata:
  name: corral
  labels:
    app: corral
    app.kubernetes.io/name: corral
    app.kubernetes.io/instance: corral
spec:
  selector:
    app: corral
  ports:
    - {name: memcached, port: 11211}
    - {name: redis, port: 6379}
    - {name: redis-cluster, port: 16379}
---
# The nodes find each other by these names, also before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: corral-nodes
  labels:
    app: corral
    app.kubernetes.io/name: corral
    app.kubernetes.io/instance: corral
    app.kubernetes.io/component: nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app: corral
  ports:
    - {name: gossip, port: 7946}
    - {name: http, port: 8080}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: corral
  labels:
    app: corral
    app.kubernetes.io/name: corral
    app.kubernetes.io/instance: corral
spec:
  serviceName: corral-nodes
  replicas: 3
  # Start all nodes at once, because none serves keys until the seeds run.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app: corral
  template:
    metadata:
      labels:
        app: corral
        app.kubernetes.io/name: corral
        app.kubernetes.io/instance: corral
      annotations:
        # A node reads its configuration only when it starts, so a change replaces the pods one by one.
        checksum/config: "de07a1336234d894384f5976395487252243f8ad72166dd1d615f76967cb83d8"
        prometheus.io/scrape: "true"
        prometheus.io/port: "8080"
    spec:
      # A node hands its keys to the others before it stops (cluster-drain-timeout, shutdown-timeout).
      terminationGracePeriodSeconds: 3600
      automountServiceAccountToken: false
      # Kubernetes would set variables such as CORRAL_PORT.
      enableServiceLinks: false
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app: corral
      securityContext:
        fsGroup: 65534
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65534
        runAsNonRoot: true
        runAsUser: 65534
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: corral
          image: corral
          workingDir: /var/lib/corral
          args:
            - --cluster-announce-ip=$(POD_IP)
          env:
            - name: POD_IP
              valueFrom:
                fieldRef: {fieldPath: status.podIP}
          ports:
            - {name: memcached, containerPort: 11211}
            - {name: redis, containerPort: 6379}
            - {name: redis-cluster, containerPort: 16379}
            - {name: http, containerPort: 8080}
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: "1"
              memory: 2Gi
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 2
          livenessProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 10
            failureThreshold: 6
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: configuration, mountPath: /etc/corral/corral.conf, subPath: corral.conf}
            - {name: state, mountPath: /var/lib/corral}
            - {name: secrets, mountPath: /etc/corral/secret}
      volumes:
        - name: configuration
          configMap: {name: corral}
        # After a crash, the container finds its state file again, and votes as before.
        - name: state
          emptyDir: {}
        - name: secrets
          projected:
            defaultMode: 0440
            sources:
              - secret:
                  name: corral
                  items: [{key: "cluster.key", path: cluster.key}]
              - secret:
                  name: corral
                  items: [{key: "password.conf", path: password.conf}]
