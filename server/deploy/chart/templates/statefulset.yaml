{{- $name := include "corral.name" . -}}
{{- $isCluster := include "corral.isCluster" . -}}
{{- $passwordSecret := .Values.password.secret | default (include "corral.ownSecret" .) -}}
{{- $passwordIsFile := hasSuffix ".conf" .Values.password.key -}}
{{- $sentinelSecret := and .Values.sentinel.enabled .Values.sentinel.password.secret -}}
{{- $hasZone := and $isCluster .Values.zones.enabled -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "corral.labels" . | nindent 4 }}
spec:
  serviceName: {{ $name }}-nodes
  replicas: {{ .Values.replicas }}
  # Start all nodes at once, because none serves keys until the seeds run.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "corral.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "corral.labels" . | nindent 8 }}
        {{- with .Values.podLabels }}{{ toYaml . | nindent 8 }}{{ end }}
      annotations:
        # A node reads its configuration only when it starts, so a change replaces the pods one by one.
        checksum/config: {{ include "corral.config" . | sha256sum | quote }}
        {{- if not .Values.monitoring.serviceMonitor }}
        prometheus.io/scrape: "true"
        prometheus.io/port: "8080"
        {{- end }}
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      # A node hands its keys to the others before it stops (cluster-drain-timeout, shutdown-timeout).
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      automountServiceAccountToken: false
      # Kubernetes would set variables such as CORRAL_PORT.
      enableServiceLinks: false
      {{- range $key := list "nodeSelector" "tolerations" "affinity" "priorityClassName" }}
      {{- with get $.Values $key }}
      {{ $key }}: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- end }}
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - name: {{ . }}
        {{- end }}
      {{- end }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "corral.selector" . | nindent 14 }}
        {{- if $hasZone }}
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: {{ .Values.zones.whenUnsatisfiable }}
          labelSelector:
            matchLabels: {{- include "corral.selector" . | nindent 14 }}
        {{- end }}
      securityContext: {{- toYaml .Values.podSecurityContext | nindent 8 }}
      containers:
        - name: corral
          image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
          {{- with .Values.image.pullPolicy }}
          imagePullPolicy: {{ . }}
          {{- end }}
          workingDir: /var/lib/corral
          args:
            - --cluster-announce-ip=$(POD_IP)
            {{- if not $passwordIsFile }}
            - --requirepass=$(CORRAL_PASSWORD)
            {{- end }}
            {{- if $sentinelSecret }}
            - --sentinel-password=$(SENTINEL_PASSWORD)
            {{- end }}
            {{- if .Values.tls.enabled }}
            - --announce-host=$(POD_NAME).{{ include "corral.podDomain" . }}
            {{- end }}
            {{- if $hasZone }}
            - --zone=$(ZONE)
            {{- end }}
          env:
            - name: POD_IP
              valueFrom:
                fieldRef: {fieldPath: status.podIP}
            {{- if not $passwordIsFile }}
            # `kubectl exec ... corral status` uses this, too.
            - name: CORRAL_PASSWORD
              valueFrom:
                secretKeyRef: {name: {{ $passwordSecret }}, key: {{ .Values.password.key | quote }}}
            {{- end }}
            {{- if $sentinelSecret }}
            - name: SENTINEL_PASSWORD
              valueFrom:
                secretKeyRef: {name: {{ $sentinelSecret }}, key: {{ .Values.sentinel.password.key | quote }}}
            {{- end }}
            {{- if .Values.tls.enabled }}
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            {{- end }}
            {{- if $hasZone }}
            # Kubernetes copies this label from the machine to the pod.
            - name: ZONE
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}
            {{- end }}
          ports:
            {{- range $port, $number := include "corral.clientPorts" . | fromYaml }}
            - {name: {{ $port }}, containerPort: {{ $number }}}
            {{- end }}
            - {name: http, containerPort: 8080}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          {{- if .Values.persistence.enabled }}
          # A node may read its files for some minutes before it answers.
          startupProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 2
            failureThreshold: 900
          {{- end }}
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
            {{- if or $isCluster $passwordIsFile }}
            - {name: secrets, mountPath: /etc/corral/secret}
            {{- end }}
            {{- if .Values.tls.enabled }}
            - {name: tls, mountPath: /etc/corral/tls}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        - name: configuration
          configMap: {name: {{ $name }}}
        {{- if not .Values.persistence.enabled }}
        # After a crash, the container finds its state file again, and votes as before.
        - name: state
          emptyDir: {}
        {{- end }}
        {{- if or $isCluster $passwordIsFile }}
        - name: secrets
          projected:
            defaultMode: 0440
            sources:
              {{- if $isCluster }}
              - secret:
                  name: {{ .Values.clusterKey.secret | default (include "corral.ownSecret" .) }}
                  items: [{key: {{ .Values.clusterKey.key | quote }}, path: cluster.key}]
              {{- end }}
              {{- if $passwordIsFile }}
              - secret:
                  name: {{ $passwordSecret }}
                  items: [{key: {{ .Values.password.key | quote }}, path: password.conf}]
              {{- end }}
        {{- end }}
        {{- if .Values.tls.enabled }}
        - name: tls
          secret: {secretName: {{ include "corral.tlsSecret" . }}, defaultMode: 0440}
        {{- end }}
        {{- with .Values.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
  {{- if .Values.persistence.enabled }}
  volumeClaimTemplates:
    - metadata:
        name: state
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests: {storage: {{ .Values.persistence.size }}}
  {{- end }}
