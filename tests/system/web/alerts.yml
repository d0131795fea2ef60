# A test of the alert rules, for `promtool test rules`. The node "well" is just short of each alert.
rule_files: [../../../server/deploy/chart/monitoring/alerts.yml]
tests:
  - interval: 1m
    input_series:
      - {series: 'up{job="corral",instance="well"}', values: 1x20}
      - {series: 'corral_handover_lost_total{instance="a"}', values: 0x10 1x10}
      - {series: 'corral_joined_lost_total{instance="b"}', values: 0x10 1x10}
      - {series: 'corral_control_gifts_lost_total{instance="c"}', values: 0x10 1x10}
      - {series: 'corral_handover_lost_total{instance="well"}', values: 0 7x20}
      - {series: 'corral_hints_dropped_total{instance="a"}', values: 0x10 1x10}
      - {series: 'corral_hints_dropped_total{instance="well"}', values: 0 7x20}
      - {series: 'corral_kept_bytes{instance="a"}', values: 91x20}
      - {series: 'corral_kept_limit_bytes{instance="a"}', values: 100x20}
      - {series: 'corral_kept_bytes{instance="well"}', values: 89x20}
      - {series: 'corral_kept_limit_bytes{instance="well"}', values: 100x20}
      - {series: 'corral_kept_loss_reported{instance="a"}', values: 1x20}
      - {series: 'corral_kept_loss_reported{instance="well"}', values: 1x10 0x10}
      - {series: 'corral_aof_failing{instance="a"}', values: 1x20}
      - {series: 'corral_aof_failing{instance="well"}', values: 0x19 1}
      - {series: 'corral_cluster_standby_percent{instance="a"}', values: 49x20}
      - {series: 'corral_cluster_standby_percent{instance="well"}', values: 100x15 0x5}
      - {series: 'corral_kept_unprotected_seconds{instance="a",reason="no-room"}', values: 0+60x20}
      - {series: 'corral_items_kept{instance="a"}', values: 1x20}
      - {series: 'corral_kept_unprotected_seconds{instance="well",reason="copying"}', values: 0x15 60+60x4}
      - {series: 'corral_items_kept{instance="well"}', values: 1x20}
      - {series: 'corral_kept_unprotected_seconds{instance="empty",reason="no-room"}', values: 0+60x20}
      - {series: 'corral_items_kept{instance="empty"}', values: 0x20}
      - {series: 'corral_tls_certificate_expiry_timestamp_seconds{instance="a"}', values: 1200000x20}
      - {series: 'corral_tls_certificate_expiry_timestamp_seconds{instance="well"}', values: 1220000x20}
    promql_expr_test:
      - expr: sum by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="CorralKeysLostInMove", instance="a"}', value: 1}
          - {labels: '{alertname="CorralKeysLostInMove", instance="b"}', value: 1}
          - {labels: '{alertname="CorralKeysLostInMove", instance="c"}', value: 1}
          - {labels: '{alertname="CorralDeletesDropped", instance="a"}', value: 1}
          - {labels: '{alertname="CorralKeepMemoryNearlyFull", instance="a"}', value: 1}
          - {labels: '{alertname="CorralKeptKeysLost", instance="a"}', value: 1}
          - {labels: '{alertname="CorralJournalFailing", instance="a"}', value: 1}
          - {labels: '{alertname="CorralKeptKeysUnprotected", instance="a"}', value: 1}
          - {labels: '{alertname="CorralSecondCopiesMissing", instance="a"}', value: 1}
          - {labels: '{alertname="CorralCertificateExpiresSoon", instance="a"}', value: 1}
  # Backups. Each job is a cache of its own.
  - interval: 1m
    input_series:
      - {series: 'up{job="corral"}', values: 1x30}
      - {series: 'corral_backup_failing{job="failed"}', values: 1x30}
      - {series: 'corral_backup_failing{job="retried"}', values: 0x20 1x10}
      - {series: 'corral_backup_overdue{job="late"}', values: 1x30}
      # The node loses its disk every ten minutes, so it never finds its backup overdue.
      - {series: 'corral_backup_last_success_timestamp_seconds{job="forgetful"}', values: 0 60x9 0x20}
      - {series: 'corral_backup_expected_since_timestamp_seconds{job="forgetful"}', values: 1x9 600x9 1200x10}
      - {series: 'corral_backup_max_age_seconds{job="forgetful"}', values: 900x30}
      - {series: 'corral_backup_last_success_timestamp_seconds{job="never"}', values: 0x30}
      - {series: 'corral_backup_expected_since_timestamp_seconds{job="never"}', values: 1x9 600x9 1200x10}
      - {series: 'corral_backup_max_age_seconds{job="never"}', values: 900x30}
      - {series: 'corral_backup_last_success_timestamp_seconds{job="well"}', values: 0x9 600x9 1200x4 0x5}
      - {series: 'corral_backup_expected_since_timestamp_seconds{job="well"}', values: 1x24 1500x5}
      - {series: 'corral_backup_max_age_seconds{job="well"}', values: 900x30}
      - {series: 'corral_backup_last_success_timestamp_seconds{job="new"}', values: 0x30}
      - {series: 'corral_backup_expected_since_timestamp_seconds{job="new"}', values: _x20 1200x10}
      - {series: 'corral_backup_max_age_seconds{job="new"}', values: _x20 900x10}
      - {series: 'corral_backup_last_success_timestamp_seconds{job="unscheduled"}', values: 60x30}
      - {series: 'corral_backup_overdue{job="unscheduled"}', values: 0x30}
    promql_expr_test:
      - expr: sum by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="CorralBackupFailed", job="failed"}', value: 1}
          - {labels: '{alertname="CorralBackupOverdue", job="late"}', value: 1}
          - {labels: '{alertname="CorralBackupOverdue", job="forgetful"}', value: 1}
          - {labels: '{alertname="CorralBackupOverdue", job="never"}', value: 1}
  # The only pod is evicted.
  - interval: 1m
    input_series:
      - {series: 'up{job="corral",instance="evicted"}', values: 1x9 stale}
    promql_expr_test:
      - expr: sum by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 11m
        exp_samples: []
      - expr: sum by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 13m
        exp_samples:
          - {labels: '{alertname="CorralNodesAbsent"}', value: 1}
