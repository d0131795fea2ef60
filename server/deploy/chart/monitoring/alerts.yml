# Alert rules for Prometheus. job="corral" is the job_name in your prometheus.yml that reads the http-port of the nodes.
groups:
  - name: corral
    rules:
      - alert: CorralNodeDown
        expr: up{job="corral"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          runbook: "docs/TROUBLESHOOTING.md#corralnodedown"
          description: "In a cluster, the other nodes have taken over its keys, without their values."
      - alert: CorralNodesAbsent
        # A pod that does not run has no address, so it has no series `up`, not even one with 0.
        expr: absent(up{job="corral"})
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Prometheus finds no node"
          runbook: "docs/TROUBLESHOOTING.md#corralnodesabsent"
          description: "No pod runs, or the job has another name. No other alert can fire meanwhile."
      - alert: CorralKeysUnserved
        expr: max by (job) (corral_cluster_slots_unserved) > 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "No node serves {{ $value }} of 16384 slots"
          runbook: "docs/TROUBLESHOOTING.md#corralkeysunserved"
          description: "Reads of their keys are misses, and writes are refused. `corral status` says what to do."
      - alert: CorralSeatsMissing
        expr: min by (job) (corral_cluster_seats_answering - corral_cluster_seats) < 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Not all voters answer"
          runbook: "docs/TROUBLESHOOTING.md#corralseatsmissing"
          description: "If a majority is missing, the cluster stops. `corral nodes` shows which ones are missing."
      - alert: CorralWritesRefused
        expr: rate(corral_oom_refused_total[5m]) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} refuses writes, because memory is full"
          runbook: "docs/TROUBLESHOOTING.md#corralwritesrefused"
          description: "keep-memory is used up, or maxmemory-policy does not allow the node to remove keys. MEMORY DOCTOR says which."
      - alert: CorralKeepMemoryNearlyFull
        expr: corral_kept_bytes > 0.9 * corral_kept_limit_bytes
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The kept keys of {{ $labels.instance }} use over 90 % of keep-memory"
          runbook: "docs/TROUBLESHOOTING.md#corralkeepmemorynearlyfull"
          description: "When it is used up, new sessions and jobs are refused. Raise keep-memory (with noeviction: maxmemory), or look for a queue that grows."
      - alert: CorralJournalFailing
        expr: corral_aof_failing > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} refuses writes of kept keys, because it cannot write to its disk"
          runbook: "docs/TROUBLESHOOTING.md#corraljournalfailing"
          description: "The disk of appendonly is full or broken. corral status has the reason."
      - alert: CorralBackupFailed
        expr: corral_backup_failing > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The last backup of {{ $labels.instance }} has failed"
          runbook: "docs/TROUBLESHOOTING.md#corralbackupfailed"
          description: "The previous backup stays. The log of the node or of `corral backup` has the reason."
      - alert: CorralBackupOverdue
        # A node that has lost its disk knows no earlier backup, so the second part asks what Prometheus has seen.
        expr: >
          max by (job) (corral_backup_overdue) > 0
          or time() - (
            max by (job) (max_over_time(corral_backup_last_success_timestamp_seconds[15d])) > 0
            or min by (job) (min_over_time(corral_backup_expected_since_timestamp_seconds[15d]))
          ) > max by (job) (corral_backup_max_age_seconds)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "No backup of {{ $labels.job }} has succeeded within backup-max-age"
          runbook: "docs/TROUBLESHOOTING.md#corralbackupoverdue"
          description: "Check the job that makes the backups."
      - alert: CorralKeptKeysLost
        expr: corral_kept_loss_reported > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} reports that kept keys were lost"
          runbook: "docs/TROUBLESHOOTING.md#corralkeptkeyslost"
          description: "If a file has the keys, `corral status` prints the command that restores them."
      - alert: CorralDeletesDropped
        expr: increase(corral_hints_dropped_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} could not repeat some failed deletes"
          runbook: "docs/TROUBLESHOOTING.md#corraldeletesdropped"
          description: "Their old values may be served until they expire."
      - alert: CorralKeysLostInMove
        expr: >
          increase(corral_handover_lost_total[15m]) > 0
          or increase(corral_joined_lost_total[15m]) > 0
          or increase(corral_control_gifts_lost_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "Keys were lost on their way between {{ $labels.instance }} and another node"
          runbook: "docs/TROUBLESHOOTING.md#corralkeyslostinmove"
          description: "They are misses now. If they were sessions or jobs, your application has lost them."
      - alert: CorralKeptKeysUnprotected
        expr: corral_kept_unprotected_seconds > 300 and ignoring (reason) corral_items_kept > 0
        labels: {severity: warning}
        annotations:
          summary: "The kept keys of {{ $labels.instance }} have no replica: {{ $labels.reason }}"
          runbook: "docs/TROUBLESHOOTING.md#corralkeptkeysunprotected"
          description: "If this node crashes, its sessions and jobs are lost. `corral status` explains the reason."
      - alert: CorralSecondCopiesMissing
        expr: corral_cluster_standby_percent < 50
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Only {{ $value }}% of the keys of {{ $labels.instance }} have a replica"
          runbook: "docs/TROUBLESHOOTING.md#corralsecondcopiesmissing"
          description: "If this node crashes, the other keys are lost."
      - alert: CorralCertificateExpiresSoon
        expr: corral_tls_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.instance }} expires within 14 days, or has expired"
          runbook: "docs/TROUBLESHOOTING.md#corralcertificateexpiressoon"
          description: "After that, clients that check it cannot connect. Replace the files; no restart is needed."
      - alert: CorralFollowSilent
        expr: corral_follow_age_ms > 0.5 * corral_follow_limit_ms
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} gets no changes of the database {{ $labels.follow }}"
          runbook: "docs/TROUBLESHOOTING.md#corralfollowsilent"
          description: "After the limit, the copies of its rows are misses. Is `corral follow` running?"
      - alert: CorralClientsNearLimit
        expr: corral_clients > 0.9 * corral_clients_limit
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value }} clients, which is close to maxclients"
          runbook: "docs/TROUBLESHOOTING.md#corralclientsnearlimit"
      - alert: CorralHitRatioLow
        expr: >
          sum by (job) (rate(corral_keyspace_hits_total[15m]))
          / sum by (job) (rate(corral_keyspace_hits_total[15m]) + rate(corral_keyspace_misses_total[15m])) < 0.8
        for: 30m
        labels: {severity: info}
        annotations:
          summary: "Only {{ $value | humanizePercentage }} of the reads are hits"
          runbook: "docs/TROUBLESHOOTING.md#corralhitratiolow"
          description: "With mrc-enabled yes, corral_mrc_hit_ratio shows whether more memory would help."
      - alert: CorralWrongPasswords
        expr: rate(corral_auth_failures_total[5m]) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A client sends wrong passwords to {{ $labels.instance }}"
          runbook: "docs/TROUBLESHOOTING.md#corralwrongpasswords"
          description: "The log has its address (event=auth_failed)."
