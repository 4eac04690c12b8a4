# Alerts for a Quorate cluster. Scrape each cluster in its own job, whose name begins with quorate:
# see prometheus.yaml. The tests of package metrics trigger each alert.
groups:
  - name: quorate
    rules:
      # One alert for each kind of item in `quorate status`. The nodes decide; these rules only say how long to wait.
      - alert: NoMajority
        expr: min by (job) (quorate_attention{kind="no_majority"}) > 0
        for: 0s
        labels: {severity: critical}
        annotations:
          summary: No node can reach a majority of the voters. Start the lost nodes, or see `quorate recover`.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operate/troubleshooting.md#no-leader

      - alert: NoLeader
        expr: min by (job) (sum by (job, instance) (quorate_attention{kind="no_leader"} or quorate_attention{kind="no_majority"})) > 0 or max by (job) (up{job=~"quorate.*"}) == 0 or absent(quorate_server_has_leader)
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: No node has a leader, so all calls fail. See `quorate status`.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operate/troubleshooting.md#no-leader

      - alert: NoNodeServes
        expr: max by (job) (quorate_attention{kind="none_serves"}) > 0
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: There is a leader, but no node can serve. `quorate status` says why.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operate/troubleshooting.md#no-leader

      - alert: DataDamaged
        expr: max by (job, member) (quorate_attention{kind="damage"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.member }} has damage that is not repaired yet. `quorate status` shows the next step.'
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operate/troubleshooting.md#a-damaged-node

      - alert: MembersDiffer
        expr: max by (job) (quorate_attention{kind="members_differ"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The members have different contents in {{ $value }} tables. `quorate status` names the tables and the members.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operate/troubleshooting.md#a-damaged-node

      - alert: DiskExhausted
        expr: quorate_attention{kind="disk_full", self="true"} > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} has only its reserve of disk space left. Enlarge the disk, or delete keys.'
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operate/troubleshooting.md#a-full-disk

      - alert: MigrationBlocked
        expr: max by (job) (quorate_attention{kind="migration_blocked"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: A row blocks a migration, and writes to its table wait. `quorate status` names the row.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operate/troubleshooting.md#a-stuck-migration

      - alert: BackupRefused
        expr: max by (job) (quorate_attention{kind="backup_refused"}) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: The backup location belongs to another cluster, or is used by two clusters. `quorate status` says what to do.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operate/troubleshooting.md#late-backups

      - alert: BackupLogBehind
        expr: max by (job) (quorate_attention{kind="backup_log_late"}) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: The writes of more than ten minutes are not in the archived log. `quorate status` says why.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operate/troubleshooting.md#late-backups

      - alert: MemberUnreached
        expr: quorate_attention{kind="member_unreached"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} cannot reach {{ $labels.member }}. Start it, or check the network.'
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operate/troubleshooting.md#a-missing-member

      - alert: NodeNotReady
        expr: quorate_attention{kind="member_not_ready", self="true"} > 0 and on (job) max by (job) (quorate_server_ready) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} is running but cannot serve, while other nodes can. `quorate status` on that node says why.'
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operate/troubleshooting.md#a-missing-member

      - alert: FollowerBehind
        expr: max by (job, member) (quorate_attention{kind="member_behind"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.member }} is more than 10,000 log entries behind. Check its disk and its network.'
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operate/troubleshooting.md#a-missing-member

      - alert: JobFailing
        expr: max by (job) (quorate_attention{kind="job_failing"}) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: A background job keeps failing. `quorate status` shows its name and its error.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operate/troubleshooting.md#a-failing-job

      - alert: RunawayCalls
        expr: quorate_attention{kind="runaway_calls", self="true"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Calls on {{ $labels.instance }} keep running after their time limit. Its log has their stacks, and a restart ends them.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operate/troubleshooting.md#runaway-calls

      - alert: DiskFull
        expr: sum without (kind, severity) (quorate_attention{kind="disk_low", self="true"} or quorate_attention{kind="disk_full", self="true"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} is low on disk space. Before its disk fills up, the node stops serving, or writes are refused if the majority depends on it.'
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operate/troubleshooting.md#a-full-disk

      - alert: NobodyMakesBackups
        expr: max by (job) (quorate_attention{kind="backup_unattended"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A backup location gets no backups. Give each member the same --backup-to; `quorate status` names the members.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operate/troubleshooting.md#late-backups

      - alert: BackupFailing
        expr: max by (job) (quorate_attention{kind="backup_failing"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Backups or the archived log cannot be written. `quorate status` shows the error.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operate/troubleshooting.md#late-backups

      - alert: BackupsLost
        expr: max by (job) (quorate_attention{kind="backup_lost"}) > 0
        for: 0s
        labels: {severity: warning}
        annotations:
          summary: Backups have vanished from their location within the last day. Check whether it was moved, unmounted or emptied.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operate/troubleshooting.md#late-backups

      - alert: BackupOld
        expr: max by (job) (quorate_attention{kind="backup_late"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A scheduled backup is overdue. `quorate status` says why.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operate/troubleshooting.md#late-backups

      - alert: CertificateExpires
        expr: quorate_attention{kind="certificate_expiring", self="true"} > 0
        for: 0s
        labels: {severity: warning}
        annotations:
          summary: A certificate of {{ $labels.instance }}, or its CA, expires soon. `quorate status` says which.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operate/troubleshooting.md#an-expiring-certificate

      - alert: ClocksApart
        expr: max by (job, member) (quorate_attention{kind="clocks_apart"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The clock of {{ $labels.member }} differs from the other clocks by more than a second.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operate/troubleshooting.md#wrong-clocks

      - alert: ClockAhead
        expr: max by (job) (quorate_attention{kind="clock_ahead"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The clock of the cluster is ahead of the wall clocks. `quorate status` says until when.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operate/troubleshooting.md#wrong-clocks

      - alert: DataRepaired
        expr: quorate_attention{kind="repaired", self="true"} > 0
        for: 0s
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has repaired damaged data within the last day. Check its disk and its memory; `quorate status` shows the cause.'
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operate/troubleshooting.md#a-damaged-node

      - alert: DuplicateKeys
        expr: max by (job) (quorate_attention{kind="duplicate_keys"}) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: Rows have the same key in a unique index. `quorate status` names them.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operate/troubleshooting.md#rows-that-do-not-fit-the-release

      - alert: MigrationWaiting
        expr: max by (job) (quorate_attention{kind="migration_waiting"}) > 0
        for: 1h
        labels: {severity: info}
        annotations:
          summary: A migration or an index has been waiting for an hour. `quorate status` shows the next step.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operate/troubleshooting.md#a-stuck-migration

      - alert: TableOmitted
        expr: max by (job) (quorate_attention{kind="table_omitted"}) > 0
        for: 1h
        labels: {severity: info}
        annotations:
          summary: The release omits a table that has rows. `quorate status` names it.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operate/troubleshooting.md#rows-that-do-not-fit-the-release

      - alert: InvalidRows
        expr: max by (job) (quorate_attention{kind="invalid_rows"}) > 0
        for: 1h
        labels: {severity: info}
        annotations:
          summary: A row is stored under the empty key. `quorate status` shows how to delete it.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operate/troubleshooting.md#rows-that-do-not-fit-the-release

      - alert: AnswersRemembered
        expr: max by (job) (quorate_attention{kind="replies_near_limit"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The cached replies use most of their room, so calls with new ids will soon be refused. See `quorate status`.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operate/troubleshooting.md#refused-calls

      - alert: SizeLimitsDiffer
        expr: max by (job) (quorate_attention{kind="size_limits_differ"}) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: The members have different size limits, so large calls fail on some of them. See `quorate status`.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operate/troubleshooting.md#different-size-limits

      - alert: VoteKept
        expr: max by (job, member) (quorate_attention{kind="vote_kept"}) > 0
        for: 1h
        labels: {severity: info}
        annotations:
          summary: '{{ $labels.member }} has --never-vote, but the cluster cannot spare its vote. `quorate status` says why.'
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operate/troubleshooting.md#an-observer

      - alert: ObserverImpaired
        expr: max by (job, member) (quorate_attention{kind="observer_impaired"}) > 0
        for: 15m
        labels: {severity: info}
        annotations:
          summary: 'The observer {{ $labels.member }} runs, but has trouble. `quorate status` names it.'
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operate/troubleshooting.md#an-observer

      - alert: UpgradeDue
        expr: max by (job) (quorate_attention{kind="upgrade_due"}) > 0
        for: 1d
        labels: {severity: info}
        annotations:
          summary: An upgrade has been unfinished for a day. See `quorate upgrade status`.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operate/troubleshooting.md#an-unfinished-upgrade

      # What one status cannot show: missing targets, trends, and the size of the cluster.
      - alert: NothingMayFail
        expr: max by (job) (quorate_failure_tolerance) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The cluster will stop if one more voter fails. See `quorate members`.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operate/troubleshooting.md#a-missing-member

      - alert: NodeDown
        expr: up{job=~"quorate.*"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} does not respond. If it has stopped itself, for example because its data is damaged and was not repaired, the last line of its log says why.'
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operate/troubleshooting.md#a-missing-member

      - alert: TwoClusters
        expr: count by (job) (count by (job, cluster_id) (quorate_build_info{cluster_id!=""})) > 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The nodes of {{ $labels.job }} are in {{ $value }} different clusters.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operate/troubleshooting.md#two-clusters

      - alert: DiskSlow
        expr: histogram_quantile(0.99, rate(quorate_wal_sync_duration_seconds_bucket[5m])) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The p99 disk sync latency on {{ $labels.instance }} is {{ $value | humanizeDuration }}.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operate/troubleshooting.md#slow-writes

      - alert: LeaderChanges
        expr: increase(quorate_server_leader_changes_seen_total[15m]) > 3
        for: 0s
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has seen more than three leaders in 15 minutes.'
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operate/troubleshooting.md#slow-writes

      - alert: OutcomesUnknown
        expr: sum by (job) (rate(quorate_calls_total{api!="peer", outcome="unknown"}[5m])) / sum by (job) (rate(quorate_calls_total{api!="peer"}[5m])) > 0.01
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value | humanizePercentage }} of the calls fail with an unknown outcome.'
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operate/troubleshooting.md#slow-writes

      - alert: VerificationOverdue
        # The limit grows with the size of the data and with --verify-interval.
        expr: quorate_integrity_wait_seconds{check="verification"} > ignoring (check) quorate_integrity_wait_limit_seconds
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has not finished verifying its files for {{ $value | humanizeDuration }}. Its log or `quorate verify` says why.'
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operate/troubleshooting.md#a-damaged-node

      - alert: ComparisonOverdue
        # Only a leader waits for a comparison, and only if another member can take part.
        expr: quorate_integrity_wait_seconds{check="comparison"} > ignoring (check) quorate_integrity_wait_limit_seconds
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The contents of the members have not been compared for {{ $value | humanizeDuration }}. `quorate verify` says why.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operate/troubleshooting.md#a-damaged-node

      - alert: BackupsSwitchedOff
        # A cluster without a schedule has no backup metrics, so none of the alerts above can fire.
        expr: count by (job) (quorate_server_has_leader) and count by (job) (last_over_time(quorate_backup_last_success_timestamp_seconds[1d])) unless count by (job) (quorate_backup_last_success_timestamp_seconds)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: No member has the flag --backup-to any more. If that is intended, this alert resolves after a day.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operate/troubleshooting.md#late-backups
