{{- if .Values.tls.issuer.name }}
{{- $name := include "corral.name" . }}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}
  labels: {{- include "corral.labels" . | nindent 4 }}
spec:
  secretName: {{ include "corral.tlsSecret" . }}
  issuerRef: {{- toYaml .Values.tls.issuer | nindent 4 }}
  privateKey: {algorithm: ECDSA, size: 256}
  # `corral` in a pod shows this certificate if clients need one.
  usages: [digital signature, server auth, client auth]
  dnsNames:
    - {{ $name }}
    - {{ $name }}.{{ .Release.Namespace }}
    - {{ $name }}.{{ .Release.Namespace }}.svc
    - {{ $name }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
    - "*.{{ include "corral.podDomain" . }}"
    - "*.{{ include "corral.podDomain" . }}.{{ .Values.clusterDomain }}"
    {{- range .Values.tls.dnsNames }}
    - {{ quote . }}
    {{- end }}
{{- end }}
