# Cases for promtool that one live cluster with alerts that fire immediately does not show.
rule_files: [../../deploy/prometheus/alerts.yaml]
tests:
  - name: one of two clusters is entirely down
    interval: 1m
    input_series:
      - {series: 'up{job="quorate-a", instance="a1"}', values: 1x10}
      - {series: 'quorate_server_has_leader{job="quorate-a", instance="a1"}', values: 1x10}
      - {series: 'up{job="quorate-b", instance="b1"}', values: 0x10}
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{severity="critical", alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{alertname="NoLeader", job="quorate-b"}', value: 1}]

  - name: one node of a cluster cannot serve, and no node of another one
    interval: 1m
    input_series:
      - {series: 'quorate_server_has_leader{job="quorate-a", instance="a1"}', values: 1x10}
      - {series: 'quorate_server_ready{job="quorate-a", instance="a1"}', values: 1x10}
      - {series: 'quorate_server_ready{job="quorate-a", instance="a2"}', values: 0x10}
      - {series: 'quorate_server_has_leader{job="quorate-b", instance="b1"}', values: 1x10}
      - {series: 'quorate_server_ready{job="quorate-b", instance="b1"}', values: 0x10}
    promql_expr_test:
      - expr: count by (alertname, job, instance) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="NodeNotReady", job="quorate-a", instance="a2"}', value: 1}
          - {labels: '{alertname="NoNodeServes", job="quorate-b"}', value: 1}

  - name: a node that is cut off says nothing about backups that work
    interval: 1m
    input_series:
      - {series: 'quorate_backup_has_member{job="quorate", instance="n1"}', values: 1x30}
      - {series: 'quorate_backup_failing{job="quorate", instance="n1"}', values: 0x30}
      - {series: 'quorate_backup_refused{job="quorate", instance="n1"}', values: 0x30}
      - {series: 'quorate_backup_last_success_timestamp_seconds{job="quorate", instance="n1"}', values: 0+60x30}
      - {series: 'quorate_backup_log_archived_timestamp_seconds{job="quorate", instance="n1"}', values: 0+60x30}
      - {series: 'quorate_backup_has_member{job="quorate", instance="n2"}', values: 0x30}
      - {series: 'quorate_backup_failing{job="quorate", instance="n2"}', values: 1x30}
      - {series: 'quorate_backup_refused{job="quorate", instance="n2"}', values: 0x30}
      - {series: 'quorate_backup_last_success_timestamp_seconds{job="quorate", instance="n2"}', values: -7200x30}
      - {series: 'quorate_backup_log_archived_timestamp_seconds{job="quorate", instance="n2"}', values: 1x30}
    promql_expr_test:
      - {expr: 'ALERTS{alertname=~".*Backup.*"}', eval_time: 30m, exp_samples: []}

  - name: one cluster has lost its schedule hours ago, and one never had any
    interval: 1m
    input_series:
      - {series: 'quorate_server_has_leader{job="quorate-a", instance="a1"}', values: 1x300}
      - {series: 'quorate_backup_last_success_timestamp_seconds{job="quorate-a", instance="a1"}', values: 0+60x10}
      - {series: 'quorate_server_has_leader{job="quorate-b", instance="b1"}', values: 1x300}
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 5h
        exp_samples: [{labels: '{alertname="BackupsSwitchedOff", job="quorate-a"}', value: 1}]

  - name: a trigger keeps failing, which a node that is cut off does not know, and an index has failed only briefly
    interval: 1m
    input_series:
      - {series: 'quorate_jobs_failing{job="quorate", instance="n1", kind="trigger"}', values: 1x5}
      - {series: 'quorate_jobs_failing{job="quorate", instance="n2", kind="trigger"}', values: 0x5}
      - {series: 'quorate_jobs_failing{job="quorate", instance="n1", kind="index"}', values: 0 1 0 0 1 1}
    promql_expr_test:
      - expr: count by (alertname, kind) (ALERTS{alertname="JobFailing", alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{alertname="JobFailing", kind="trigger"}', value: 1}]

  - name: members keep differing in one cluster, and are repaired within a minute in another
    interval: 30s
    input_series:
      - {series: 'quorate_integrity_differing_tables{job="quorate-a", instance="a1"}', values: 1x10}
      - {series: 'quorate_integrity_differing_tables{job="quorate-a", instance="a2"}', values: 0x10}
      - {series: 'quorate_integrity_differing_tables{job="quorate-b", instance="b1"}', values: 0x8 1 1}
      - {series: 'quorate_integrity_damage{job="quorate-b", instance="b1", kind="contents"}', values: 0x8 1 1}
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertname=~"MembersDiffer|Data.*", alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{alertname="MembersDiffer", job="quorate-a"}', value: 1}]

  - name: a repair is reported for a day, and a node that was never repaired is not
    interval: 1m
    input_series:
      - {series: 'quorate_integrity_repaired_timestamp_seconds{job="quorate", instance="n1"}', values: 60x1500}
      - {series: 'quorate_integrity_repaired_timestamp_seconds{job="quorate", instance="n2"}', values: 0x1500}
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="DataRepaired"})
        eval_time: 23h
        exp_samples: [{labels: '{instance="n1"}', value: 1}]
      - {expr: 'ALERTS{alertname="DataRepaired"}', eval_time: 25h, exp_samples: []}
