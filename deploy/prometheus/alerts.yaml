# Alerts for a Quorate cluster. Scrape each cluster in its own job, whose name begins with quorate:
# see prometheus.yaml. The tests of package metrics trigger each alert in a running cluster.
groups:
  - name: quorate
    rules:
      - alert: NoLeader
        expr: max by (job) (quorate_server_has_leader) == 0 or max by (job) (up{job=~"quorate.*"}) == 0 or absent(quorate_server_has_leader)
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: No node has a leader, so all calls fail. See `quorate status`.

      - alert: NoMajority
        expr: max by (job) (quorate_failure_tolerance) < 0
        for: 0s
        labels: {severity: critical}
        annotations:
          summary: No node can reach a majority of the voters. Start the lost nodes, or see `quorate recover`.

      - alert: NoNodeServes
        expr: max by (job) (quorate_server_ready) == 0 and max by (job) (quorate_server_has_leader) == 1
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: There is a leader, but no node can serve. `quorate status` says why.

      - alert: NodeNotReady
        expr: quorate_server_ready == 0 and on (job) max by (job) (quorate_server_ready) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} is running but cannot serve, while other nodes can. `quorate status` on that node says why.'

      - alert: NothingMayFail
        expr: max by (job) (quorate_failure_tolerance) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The cluster will stop if one more voter fails. See `quorate members`.

      - alert: MemberUnreached
        expr: quorate_members{reached="false"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} cannot reach {{ $value }} members with the role {{ $labels.role }}.'

      - alert: NodeDown
        expr: up{job=~"quorate.*"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} does not respond. If it has stopped itself, for example because its data is damaged and was not repaired, the last line of its log says why.'

      - alert: TwoClusters
        expr: count by (job) (count by (job, cluster_id) (quorate_build_info{cluster_id!=""})) > 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The nodes of {{ $labels.job }} are in {{ $value }} different clusters.

      - alert: FollowerBehind
        expr: quorate_follower_lag_entries > 10000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.member }} is {{ $value }} log entries behind.'

      - alert: DiskSlow
        expr: histogram_quantile(0.99, rate(quorate_wal_sync_duration_seconds_bucket[5m])) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The p99 disk sync latency on {{ $labels.instance }} is {{ $value | humanizeDuration }}.

      - alert: LeaderChanges
        expr: increase(quorate_server_leader_changes_seen_total[15m]) > 3
        for: 0s
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has seen more than three leaders in 15 minutes.'

      - alert: OutcomesUnknown
        expr: sum by (job) (rate(quorate_calls_total{api!="peer", outcome="unknown"}[5m])) / sum by (job) (rate(quorate_calls_total{api!="peer"}[5m])) > 0.01
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value | humanizePercentage }} of the calls fail with an unknown outcome.'

      - alert: DiskFull
        # A snapshot from another node is stored alongside the state that it replaces.
        expr: quorate_disk_free_bytes < quorate_state_disk_bytes + 1e9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has {{ $value | humanize }}B of free space. Before its disk fills up, the node stops serving, or writes are refused if the majority depends on it.'

      - alert: AnswersRemembered
        # The limit is 8,388,608, and one caller may use three quarters of it.
        expr: quorate_remembered_calls > 6000000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The cached replies are close to their limit, so calls with new ids will soon be refused. Callers that use the Go client do not need to set ids.

      - alert: ClocksApart
        expr: abs(quorate_clock_offset_seconds) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The clocks of {{ $labels.instance }} and {{ $labels.member }} differ by {{ $value | humanizeDuration }}.

      - alert: DataDamaged
        # Damage that is repaired sooner causes only DataRepaired.
        expr: quorate_integrity_damage > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} has damage of the kind {{ $labels.kind }} that is not repaired yet. `quorate status` shows the next step.'

      - alert: MembersDiffer
        expr: max by (job) (quorate_integrity_differing_tables) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The members have different contents in {{ $value }} tables. `quorate status` names the tables and the members.

      - alert: DataRepaired
        expr: time() - (quorate_integrity_repaired_timestamp_seconds > 0) < 86400
        for: 0s
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has repaired damaged data within the last day. Check its disk and its memory; `quorate status` shows the cause.'

      - alert: VerificationOverdue
        # The limit grows with the size of the data and with --verify-interval.
        expr: quorate_integrity_wait_seconds{check="verification"} > ignoring (check) quorate_integrity_wait_limit_seconds
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has not finished verifying its files for {{ $value | humanizeDuration }}. Its log or `quorate verify` says why.'

      - alert: ComparisonOverdue
        # Only a leader waits for a comparison, and only if another member can take part.
        expr: quorate_integrity_wait_seconds{check="comparison"} > ignoring (check) quorate_integrity_wait_limit_seconds
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The contents of the members have not been compared for {{ $value | humanizeDuration }}. `quorate verify` says why.

      - alert: BackupOld
        # A member that takes over needs a moment to find the newest backup.
        expr: time() - max by (job) (quorate_backup_last_success_timestamp_seconds) > 7200
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The newest scheduled backup is more than two hours old. `quorate status` says why.

      - alert: BackupFailing
        # Separate alerts cover a refused cluster, and a cluster in which no member takes backups.
        expr: max by (job) (quorate_backup_failing == 1 and quorate_backup_has_member == 1 and quorate_backup_refused == 0)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Backups or the archived log cannot be written. `quorate status` shows the error.

      - alert: BackupLogBehind
        # The log is archived at least once a minute.
        expr: time() - max by (job) (quorate_backup_log_archived_timestamp_seconds > 0) > 600
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: The writes of the last {{ $value | humanizeDuration }} are not in the archived log. `quorate status` says why.

      - alert: BackupRefused
        expr: max by (job) (quorate_backup_refused) == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: The backup location belongs to another cluster, or is used by two clusters. `quorate status` says what to do.

      - alert: NobodyMakesBackups
        expr: max by (job) (quorate_backup_has_member) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: No responding member is taking backups. Give each member the flag --backup-to; `quorate members` shows which members have it.

      - alert: BackupsSwitchedOff
        # A cluster without a schedule has no backup metrics, so none of the alerts above can fire.
        expr: count by (job) (quorate_server_has_leader) and count by (job) (last_over_time(quorate_backup_last_success_timestamp_seconds[1d])) unless count by (job) (quorate_backup_last_success_timestamp_seconds)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: No member has the flag --backup-to any more. If that is intended, this alert resolves after a day.

      - alert: JobFailing
        expr: max by (job, kind) (quorate_jobs_failing) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: A background job of the kind {{ $labels.kind }} keeps failing. `quorate status` shows its name and its error.

      - alert: CertificateExpires
        expr: quorate_certificate_expiry_timestamp_seconds - time() < 7 * 86400
        for: 0s
        labels: {severity: warning}
        annotations:
          summary: The {{ $labels.of }} certificate of {{ $labels.instance }} expires within a week.
