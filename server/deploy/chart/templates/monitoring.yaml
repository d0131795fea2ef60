{{- $name := include "corral.name" . }}
{{- $monitoring := .Values.monitoring }}
{{- if $monitoring.serviceMonitor }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}
  labels: {{- merge (dict) $monitoring.labels (include "corral.labels" . | fromYaml) | toYaml | nindent 4 }}
spec:
  jobLabel: app
  selector:
    matchLabels:
      {{- include "corral.selector" . | nindent 6 }}
      app.kubernetes.io/component: nodes
  endpoints:
    - {port: http, interval: {{ $monitoring.interval }}}
{{- end }}
{{- if $monitoring.alerts }}
{{- /* Each release gets its own copy of the rules, so they must see only its own nodes. */}}
{{- $own := printf "{job=%q,namespace=%q}" $name .Release.Namespace }}
{{- $alerts := .Files.Get "monitoring/alerts.yml" | fromYaml }}
{{- range $alerts.groups }}
{{- range .rules }}
{{- $expr := regexReplaceAll "corral_[a-z0-9_]+" .expr (print "${0}" $own) }}
{{- $_ := set . "expr" ($expr | replace "{job=\"corral\"}" $own | replace "by (job)" "by (job, namespace)") }}
{{- end }}
{{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  labels: {{- merge (dict) $monitoring.labels (include "corral.labels" . | fromYaml) | toYaml | nindent 4 }}
spec: {{- toYaml $alerts | nindent 2 }}
{{- end }}
{{- if $monitoring.dashboard }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-dashboard
  labels:
    {{- include "corral.labels" . | nindent 4 }}
    grafana_dashboard: "1"
data:
  corral.json: {{ .Files.Get "monitoring/grafana.json" | quote }}
{{- end }}
