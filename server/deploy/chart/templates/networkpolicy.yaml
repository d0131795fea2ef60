{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "corral.name" . }}
  labels: {{- include "corral.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "corral.selector" . | nindent 6 }}
  # Outgoing connections are not limited, because nodes also reach DNS and your origins.
  policyTypes: [Ingress]
  ingress:
    # All ports, because the status page and `corral` in a pod ask the other nodes, too.
    - from:
        - podSelector:
            matchLabels: {{- include "corral.selector" . | nindent 14 }}
    - from: {{- toYaml .Values.networkPolicy.clients | nindent 8 }}
      ports:
        {{- range include "corral.clientPorts" . | fromYaml }}
        - port: {{ . }}
        {{- end }}
    {{- if include "corral.hasBackups" . }}
    - from:
        - podSelector:
            matchLabels: {app: {{ include "corral.name" . }}-backup}
      ports:
        {{- range include "corral.clientPorts" . | fromYaml }}
        - port: {{ . }}
        {{- end }}
    {{- end }}
    {{- with .Values.networkPolicy.monitors }}
    - from: {{- toYaml . | nindent 8 }}
      ports:
        - port: 8080
    {{- end }}
{{- end }}
