{{- include "corral.check" . -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "corral.name" . }}
  labels: {{- include "corral.labels" . | nindent 4 }}
data:
  corral.conf: |
    {{- include "corral.config" . | nindent 4 }}
