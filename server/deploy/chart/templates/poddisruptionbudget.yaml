{{- if include "corral.isCluster" . }}
# When you drain machines, only one node stops at a time, so that it can hand over its keys.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "corral.name" . }}
  labels: {{- include "corral.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "corral.selector" . | nindent 6 }}
{{- end }}
