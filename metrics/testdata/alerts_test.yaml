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
      - {series: 'quorate_attention{job="quorate-a", instance="a1", kind="member_not_ready", self="false"}', values: 1x10}
      - {series: 'quorate_attention{job="quorate-a", instance="a2", kind="member_not_ready", self="true"}', values: 1x10}
      - {series: 'quorate_attention{job="quorate-b", instance="b1", kind="member_not_ready", self="true"}', values: 1x10}
      - {series: 'quorate_attention{job="quorate-b", instance="b1", kind="none_serves"}', values: 1x10}
    promql_expr_test:
      - expr: count by (alertname, job, instance) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="NodeNotReady", job="quorate-a", instance="a2"}', value: 1}
          - {labels: '{alertname="NoNodeServes", job="quorate-b"}', value: 1}

  - name: a node that is cut off does not speak for the cluster
    interval: 1m
    input_series:
      - {series: 'quorate_server_has_leader{job="quorate", instance="n1"}', values: 1x30}
      - {series: 'quorate_attention{job="quorate", instance="n1", kind="no_majority"}', values: 0x30}
      - {series: 'quorate_attention{job="quorate", instance="n1", kind="no_leader"}', values: 0x30}
      - {series: 'quorate_attention{job="quorate", instance="n2", kind="no_majority"}', values: 1x30}
      - {series: 'quorate_attention{job="quorate", instance="n2", kind="no_leader"}', values: 0x30}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 30m, exp_samples: []}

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

  - name: a job keeps failing, which a node that is cut off does not know, and a job of another cluster has failed only briefly
    interval: 1m
    input_series:
      - {series: 'quorate_attention{job="quorate-a", instance="a1", kind="job_failing"}', values: 1x5}
      - {series: 'quorate_attention{job="quorate-a", instance="a2", kind="job_failing"}', values: 0x5}
      - {series: 'quorate_attention{job="quorate-b", instance="b1", kind="job_failing"}', values: 0 1 0 0 1 1}
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertname="JobFailing", alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{alertname="JobFailing", job="quorate-a"}', value: 1}]

  - name: members keep differing in one cluster, and are repaired within a minute in another
    interval: 30s
    input_series:
      - {series: 'quorate_attention{job="quorate-a", instance="a1", kind="members_differ"}', values: 1x10}
      - {series: 'quorate_attention{job="quorate-a", instance="a2", kind="members_differ"}', values: 0x10}
      - {series: 'quorate_attention{job="quorate-b", instance="b1", kind="members_differ"}', values: 0x8 1 1}
      - {series: 'quorate_attention{job="quorate-b", instance="b1", kind="damage"}', values: 0x8 1 1}
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertname=~"MembersDiffer|Data.*", alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{alertname="MembersDiffer", job="quorate-a"}', value: 1}]
