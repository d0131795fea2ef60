{{/* corral.conf. What differs between the pods, or is secret, is on their command line. */}}
{{- define "corral.config" -}}
{{- $name := include "corral.name" . -}}
{{- $tls := .Values.tls -}}
bind * -::*
maxmemory 0
http-port 8080
{{- if hasSuffix ".conf" .Values.password.key }}
include /etc/corral/secret/password.conf
{{- end }}
{{- with (.Values.memcached).trustedNetworks }}
memcache-trusted-networks {{ join " " . }}
memcache-trusted-user trusted-clients
user trusted-clients on {{ range $.Values.memcached.trustedKeys | default (list "*") }}{{ printf "~%s" . | quote }} {{ end }}+@read +@write -@dangerous +info
{{- end }}
{{- if include "corral.isCluster" . }}
cluster-enabled yes
cluster-secret-file /etc/corral/secret/cluster.key
# The nodes look for each other here, and these pods vote. Name five of them if you have five or more.
cluster-seeds{{ range until (include "corral.voters" . | int) }} {{ $name }}-{{ . }}.{{ $name }}-nodes{{ end }}
cluster-config-file /var/lib/corral/cluster.state
{{- end }}
{{- if .Values.persistence.enabled }}
save-file /var/lib/corral/items
dir /var/lib/corral
{{- end }}
{{- with .Values.keep }}
keep {{ join " " . | quote }}
{{- end }}
{{- if ne (include "corral.standby" .) "no" }}
standby {{ include "corral.standby" . | quote }}
{{- end }}
{{- if .Values.appendonly }}
appendonly yes
{{- with .Values.appendfsync }}
appendfsync {{ . }}
{{- end }}
{{- end }}
{{- if include "corral.hasBackups" . }}
backup-max-age {{ int .Values.backup.maxAgeSeconds }}
{{- end }}
{{- if $tls.enabled }}
{{- if $tls.allowPlain }}
# While there is a port for TLS, the usual ports accept clients with and without it.
tls-port 6380
memcache-tls-port 11212
{{- else }}
port 0
memcache-port 0
tls-port 6379
memcache-tls-port 11211
{{- end }}
tls-cert-file /etc/corral/tls/tls.crt
tls-key-file /etc/corral/tls/tls.key
tls-auth-clients {{ ternary "yes" "no" $tls.authClients }}
{{- if $tls.authClients }}
tls-ca-cert-file /etc/corral/tls/ca.crt
{{- end }}
# The certificate has the names of the pods, but not their addresses.
cluster-preferred-endpoint-type hostname
{{- end }}
{{- if .Values.sentinel.enabled }}
sentinel-port 26379
# One Service leads to all sentinels, so they must give the same answer.
sentinel-master common
sentinel-name {{ .Values.sentinel.name | quote }}
{{- end }}
{{- with .Values.config }}
{{ trim . }}
{{- end }}
{{- end -}}
