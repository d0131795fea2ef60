{{- $needsKey := and (include "corral.isCluster" .) (not .Values.clusterKey.secret) }}
{{- if or $needsKey (not .Values.password.secret) }}
{{- $old := (lookup "v1" "Secret" .Release.Namespace (include "corral.ownSecret" .)).data | default dict }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "corral.ownSecret" . }}
  labels: {{- include "corral.labels" . | nindent 4 }}
  {{- if .Values.persistence.enabled }}
  annotations:
    # The volumes stay after `helm uninstall`, so the password and the key that belong to them stay, too.
    helm.sh/resource-policy: keep
  {{- end }}
data:
  {{- if not .Values.password.secret }}
  {{- if hasSuffix ".conf" .Values.password.key }}{{ fail "a password.key that ends in .conf needs password.secret" }}{{ end }}
  {{ .Values.password.key }}: {{ get $old .Values.password.key | default (randAlphaNum 32 | b64enc) | quote }}
  {{- end }}
  {{- if $needsKey }}
  {{ .Values.clusterKey.key }}: {{ get $old .Values.clusterKey.key | default (randBytes 32 | b64enc) | quote }}
  {{- end }}
{{- end }}
