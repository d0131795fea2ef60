{{- if include "corral.hasBackups" . }}
{{- $name := include "corral.name" . }}
{{- $backup := .Values.backup }}
{{- $tls := .Values.tls }}
{{- $login := ternary $backup.password .Values.password (not (empty $backup.password.secret)) }}
{{- range $task := list "backup" "restore" }}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name }}-{{ $task }}
  labels: {{- include "corral.labels" $ | nindent 4 }}
spec:
  {{- if eq $task "backup" }}
  schedule: {{ $backup.schedule | quote }}
  {{- with $backup.timeZone }}
  timeZone: {{ quote . }}
  {{- end }}
  {{- else }}
  # This is only a template for `kubectl create job --from`. Even if it is resumed, its date never comes.
  suspend: true
  schedule: "0 0 31 2 *"
  {{- end }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      {{- if eq $task "backup" }}
      # A backup fails if a node stops meanwhile. A job that hangs would block all later ones.
      backoffLimit: 4
      activeDeadlineSeconds: {{ int $backup.maxAgeSeconds }}
      {{- else }}
      # A second attempt could bring back jobs that workers have already taken.
      backoffLimit: 0
      {{- end }}
      template:
        metadata:
          # With the label of the nodes, the Services would send clients here.
          labels:
            app: {{ $name }}-backup
            app.kubernetes.io/instance: {{ $.Release.Name }}
            {{- with $backup.podLabels }}{{ toYaml . | nindent 12 }}{{ end }}
          {{- with $backup.podAnnotations }}
          annotations: {{- toYaml . | nindent 12 }}
          {{- end }}
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          enableServiceLinks: false
          {{- range $key := list "nodeSelector" "tolerations" }}
          {{- with get $.Values $key }}
          {{ $key }}: {{- toYaml . | nindent 12 }}
          {{- end }}
          {{- end }}
          {{- with $.Values.image.pullSecrets }}
          imagePullSecrets:
            {{- range . }}
            - name: {{ . }}
            {{- end }}
          {{- end }}
          securityContext: {{- toYaml $.Values.podSecurityContext | nindent 12 }}
          containers:
            - name: {{ $task }}
              image: "{{ $.Values.image.repository }}:{{ $.Values.image.tag | default $.Chart.AppVersion }}"
              {{- with $.Values.image.pullPolicy }}
              imagePullPolicy: {{ . }}
              {{- end }}
              workingDir: /backups
              command:
                - sh
                - -ec
                - |
                  {{- if $tls.enabled }}
                  # A certificate of a public authority comes without ca.crt.
                  [ ! -s /etc/corral/tls/ca.crt ] || set -- --cacert /etc/corral/tls/ca.crt "$@"
                  {{- end }}
                  {{- if eq $task "backup" }}
                  corral "$@" backup latest.corral
                  dated=backup-`date -u +%Y%m%d-%H%M%S`.corral
                  ln -f latest.corral "$dated" 2>/dev/null || { cp latest.corral copy.new && mv copy.new "$dated"; }
                  ls -r backup-????????-??????.corral | tail -n +{{ add1 $backup.history }} | xargs rm -f
                  ls -l
                  {{- else }}
                  exec corral "$@" restore {{ $backup.restoreFile | squote }}
                  {{- end }}
                - {{ $task }}
              args:
                - --host={{ $name }}.{{ $.Release.Namespace }}.svc
                {{- with $backup.user }}
                - {{ print "--user=" . | quote }}
                {{- end }}
                {{- if $tls.enabled }}
                - --tls
                {{- end }}
                {{- if $tls.authClients }}
                - --cert=/etc/corral/tls/tls.crt
                - --key=/etc/corral/tls/tls.key
                {{- end }}
                {{- with $backup.extraArgs }}{{ toYaml . | nindent 16 }}{{ end }}
              env:
                - name: CORRAL_PASSWORD
                  valueFrom:
                    secretKeyRef: {name: {{ $login.secret | default (include "corral.ownSecret" $) }}, key: {{ $login.key | quote }}}
              resources: {{- toYaml $backup.resources | nindent 16 }}
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: {drop: [ALL]}
              volumeMounts:
                - {name: backups, mountPath: /backups}
                {{- if $tls.enabled }}
                - {name: tls, mountPath: /etc/corral/tls}
                {{- end }}
          volumes:
            - name: backups
              {{- toYaml $backup.volume | nindent 14 }}
            {{- if $tls.enabled }}
            - name: tls
              secret: {secretName: {{ include "corral.tlsSecret" $ }}, defaultMode: 0440}
            {{- end }}
{{- end }}
{{- end }}
