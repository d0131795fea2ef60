{{- define "corral.name" -}}
{{- .Values.fullnameOverride | default (ternary .Release.Name (print .Release.Name "-corral") (contains "corral" .Release.Name)) -}}
{{- end -}}

{{/* Kubernetes does not allow the selector of a StatefulSet to change. */}}
{{- define "corral.selector" -}}
app: {{ include "corral.name" . }}
{{- end -}}

{{- define "corral.labels" -}}
{{ include "corral.selector" . }}
app.kubernetes.io/name: corral
app.kubernetes.io/instance: {{ .Release.Name }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end -}}

{{/* Empty for a single node. */}}
{{- define "corral.isCluster" -}}
{{- if gt (int .Values.replicas) 1 }}yes{{ end -}}
{{- end -}}

{{/* The number of seeds in the installed release. Empty if there is none, and with `helm template`. */}}
{{- define "corral.installedVoters" -}}
{{- $config := lookup "v1" "ConfigMap" .Release.Namespace (include "corral.name" .) | dig "data" "corral.conf" "" -}}
{{- with regexFind "(?m)^cluster-seeds .*" $config }}{{ ternary 5 3 (ge (splitList " " . | rest | len) 5) }}{{ end -}}
{{- end -}}

{{/* Only the operator changes this number, because five voters with three seeds can split a cluster.
`helm template` takes each release for new, so only a new cluster key proves that it is. */}}
{{- define "corral.voters" -}}
{{- $isNew := and .Release.IsInstall (not .Values.clusterKey.secret) (not (lookup "v1" "Secret" .Release.Namespace (include "corral.ownSecret" .))) -}}
{{- .Values.voters | default (include "corral.installedVoters" .) | default (ternary 5 3 (and $isNew (ge (int .Values.replicas) 5))) -}}
{{- end -}}

{{/* Empty without backups. */}}
{{- define "corral.hasBackups" -}}
{{- if .Values.backup.enabled }}yes{{ end -}}
{{- end -}}

{{/* The Secret that the chart makes. Its name differs from that of the other objects, which a Secret of yours may have. */}}
{{- define "corral.ownSecret" -}}
{{ include "corral.name" . }}-auth
{{- end -}}

{{- define "corral.tlsSecret" -}}
{{ .Values.tls.secret | default (print (include "corral.name" .) "-tls") }}
{{- end -}}

{{/* The full name of a pod is its own name, a dot, and this. */}}
{{- define "corral.podDomain" -}}
{{ include "corral.name" . }}-nodes.{{ .Release.Namespace }}.svc
{{- end -}}

{{/* The ports for clients, as a map of names to numbers. */}}
{{- define "corral.clientPorts" -}}
redis: 6379
memcached: 11211
{{- if include "corral.isCluster" . }}
redis-cluster: 16379
{{- end }}
{{- if .Values.sentinel.enabled }}
sentinel: 26379
replica: 26479
{{- end }}
{{- end -}}

{{/* YAML reads yes and no as booleans. */}}
{{- define "corral.standby" -}}
{{- if kindIs "bool" .Values.standby }}{{ ternary "yes" "no" .Values.standby }}
{{- else if kindIs "slice" .Values.standby }}{{ join " " .Values.standby | default "no" }}
{{- else }}{{ .Values.standby | default "no" }}
{{- end -}}
{{- end -}}

{{/* Not empty if the nodes may have kept keys. The chart cannot read included files. */}}
{{- define "corral.mayKeepKeys" -}}
{{- $selects := "(?mi)^[ \t]*((keep|include)[ \t]|maxmemory-policy[ \t]+[\"']?noeviction)" }}
{{- if or .Values.keep (regexMatch $selects .Values.config) (hasSuffix ".conf" .Values.password.key) }}true{{ end }}
{{- end -}}

{{- define "corral.checkBackups" -}}
{{- $backup := .Values.backup }}
{{- if not (include "corral.mayKeepKeys" .) }}
{{- fail "backup.enabled needs keep, or maxmemory-policy noeviction in config, because a backup has only kept keys" }}
{{- end }}
{{- if or (not $backup.volume) (hasKey $backup.volume "emptyDir") (hasKey $backup.volume "ephemeral") }}
{{- fail "backup.volume must outlive the job, for example backup.volume.persistentVolumeClaim.claimName=corral-backups" }}
{{- end }}
{{- if and (hasSuffix ".conf" .Values.password.key) (not $backup.password.secret) }}
{{- fail "the jobs cannot take their password from a .conf. Set backup.password.secret" }}
{{- end }}
{{- $isDaily := regexMatch "^(@(hourly|daily|midnight)|[^ ]+ +[^ ]+( +[*?]){3})$" (trim $backup.schedule) }}
{{- if and (not $isDaily) (le (int $backup.maxAgeSeconds) 93600) }}
{{- fail "backup.schedule leaves out days, so raise backup.maxAgeSeconds above its longest gap" }}
{{- end }}
{{- if gt (len (include "corral.name" .)) 44 }}
{{- fail "the names of the backup jobs are too long. Set a shorter fullnameOverride" }}
{{- end }}
{{- end -}}

{{/* Refuses values with which the pods would not start, or would not do what the values say. */}}
{{- define "corral.check" -}}
{{- $name := include "corral.name" . }}
{{- $isCluster := include "corral.isCluster" . }}
{{- if eq (int .Values.replicas) 2 }}
{{- fail "replicas: two nodes stop serving if one of them crashes. Take 1, or at least 3" }}
{{- end }}
{{- with lookup "v1" "ConfigMap" .Release.Namespace $name }}
{{- if ne (regexMatch "(?m)^cluster-enabled yes" (dig "data" "corral.conf" "" .)) (not (empty $isCluster)) }}
{{- fail "replicas: a single node and a cluster would serve different values at the same time. Install a second release, and copy the keys with corral import" }}
{{- end }}
{{- end }}
{{- if and (lt (int .Values.replicas) 5) (has "5" (list (include "corral.voters" .) (include "corral.installedVoters" .))) }}
{{- fail "replicas: five voters need five pods. To run fewer, first upgrade with replicas=5 and voters=3, and wait until corral status shows three voters" }}
{{- end }}
{{- if and .Values.appendonly (or $isCluster (not (include "corral.mayKeepKeys" .)) (not .Values.persistence.enabled)) }}
{{- fail "appendonly needs replicas: 1, persistence.enabled, and either keep or maxmemory-policy noeviction in config. In a cluster, use standby" }}
{{- end }}
{{- if and (not $isCluster) (ne (include "corral.standby" .) "no") }}
{{- fail "standby needs at least 3 replicas" }}
{{- end }}
{{- if and .Values.tls.enabled (eq (empty .Values.tls.secret) (empty .Values.tls.issuer.name)) }}
{{- fail "tls.enabled needs either tls.issuer.name or tls.secret" }}
{{- end }}
{{- if and (not .Values.tls.enabled) (or .Values.tls.secret .Values.tls.issuer.name .Values.tls.authClients) }}
{{- fail "tls has settings, but tls.enabled is false" }}
{{- end }}
{{- $host := printf "%s-%d.%s" $name (sub .Values.replicas 1) (include "corral.podDomain" .) }}
{{- if or (gt (len $name) 52) (and .Values.tls.enabled (gt (len $host) 63)) }}
{{- fail (printf "the name %s is too long. Set a shorter fullnameOverride" $host) }}
{{- end }}
{{- if include "corral.hasBackups" . }}
{{- include "corral.checkBackups" . }}
{{- end }}
{{- if and .Values.monitoring.alerts (not .Values.monitoring.serviceMonitor) }}
{{- fail "monitoring.alerts needs monitoring.serviceMonitor" }}
{{- end }}
{{- if and .Values.networkPolicy.enabled (not .Values.networkPolicy.clients) }}
{{- fail "networkPolicy.clients is empty, so nobody could use the cache" }}
{{- end }}
{{- end -}}
