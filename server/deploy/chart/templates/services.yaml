{{- $name := include "corral.name" . -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- include "corral.labels" . | nindent 4 }}
spec:
  selector:
    {{- include "corral.selector" . | nindent 4 }}
    {{- if not (include "corral.isCluster" .) }}
    # After `kubectl scale`, further pods would be caches of their own.
    statefulset.kubernetes.io/pod-name: {{ $name }}-0
    {{- end }}
  ports:
    {{- range $port, $number := include "corral.clientPorts" . | fromYaml }}
    - {name: {{ $port }}, port: {{ $number }}}
    {{- end }}
---
# The nodes find each other by these names, also before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-nodes
  labels:
    {{- include "corral.labels" . | nindent 4 }}
    app.kubernetes.io/component: nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "corral.selector" . | nindent 4 }}
  ports:
    - {name: gossip, port: 7946}
    - {name: http, port: 8080}
