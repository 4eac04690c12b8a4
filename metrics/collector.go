package metrics

import (
	"context"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quorate/quorate/internal/base/inner"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/stats"
	"github.com/quorate/quorate/internal/sys/platform"
	"github.com/quorate/quorate/node"
)

// NewCollector returns a collector of the metrics of a node. Use the same collector for all scrapes, because it measures
// for how long the node has been waiting for a verification.
func NewCollector(config Config) prometheus.Collector { return collector{config, new(checkWaits)} }

type collector struct {
	Config
	waits *checkWaits
}

// Describe implements prometheus.Collector. It describes nothing, which leaves the checks to each scrape: a metric
// and its description are one line here.
func (collector) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (c collector) Collect(out chan<- prometheus.Metric) {
	s, status, counts := scrape(out), c.Node.Status(context.Background()), c.Node.Stats()
	// Prometheus renames the label cluster if the target has one too, which is common.
	s.gauge("build_info", "Version of the program, and id of the cluster.", 1,
		"version", c.Version, "go", runtime.Version(), "cluster", status.Cluster, "cluster_id", status.Cluster)
	certificates := c.addCertificates(&status)
	s.attention(status.Concerns(), status.Name)
	s.server(status, counts)
	s.members(status)
	s.calls(counts)
	s.storage(counts)
	s.damage(status)
	s.checks(status, platform.Of(c.Node).Now(), inner.Of(c.Node).VerifyOverdueAfter(), c.waits)
	s.jobs(status.Jobs, counts.JobFailures)
	s.backlogs(status, bridge.Extensions[core.Backlog](c.Node.Service()))
	s.gauge("indexes_not_ready", "Table indexes that are pending, being filled or being deleted.", float64(len(status.Indexes)))
	s.gauge("backfills_incomplete", "Backfills that are pending, running or have failed rows.", float64(len(status.Backfills)))
	s.gauge("migrations_unfinished", "Tables with a pending or running migration.", float64(len(status.Migrations)))

	const connections = "Open connections."
	s.gauge("connections", connections, float64(counts.PeerConnections), "api", stats.Peer.String())
	for api, open := range c.Connections {
		s.gauge("connections", connections, float64(open()), "api", api)
	}
	for reason, count := range counts.PeerRefusals {
		s.counter("peer_refusals_total", "Connections that the peer port has refused.", count, "reason", reason)
	}
	for use, expiry := range certificates {
		s.gauge("certificate_expiry_timestamp_seconds", "Expiry time of a certificate. Certificates derived from a secret do not expire.", float64(expiry.Unix()), "of", use)
	}
	if status.Backups != nil {
		s.backups(*status.Backups, status.Name)
	}
}

// scrape receives the metrics of one scrape.
type scrape chan<- prometheus.Metric

func (s scrape) server(status node.Status, counts stats.Snapshot) {
	s.gauge("server_has_leader", "1 if this node knows a leader.", oneIf(status.Leader != ""))
	s.gauge("server_is_leader", "1 if this node is the leader.", oneIf(status.Role == node.Leader))
	s.gauge("server_ready", "1 if this node can serve, as /readyz says.", oneIf(counts.Ready))
	s.counter("server_leader_changes_seen_total", "Number of terms in which this node has seen a leader.", counts.LeaderChanges.Load())
	s.counter("server_handovers_total", "Times that this node has handed over leadership because of its health or its priority.", status.Handovers)
	s.gauge("server_leader_priority", "Leadership priority of this node.", float64(status.LeaderPriority))
	s.gauge("cluster_level", "Cluster level, which determines the storage and wire formats; 0 while the cluster is forming.", float64(status.Level))
	s.gauge("upgrade_finish_due", "1 if all members support a higher level than the cluster's current level.", oneIf(status.FinishDue))
	s.gauge("raft_term", "Current term.", float64(status.Term))
	s.gauge("raft_commit_index", "Index of the last committed log entry.", float64(status.CommitIndex))
	s.gauge("raft_applied_index", "Index of the last log entry applied to the state.", float64(status.AppliedIndex))
	const restarts = "Restarts of raft inside the process."
	s.counter("raft_restarts_total", restarts, counts.RaftRestarts.Snapshot.Load(), "reason", "snapshot")
	s.counter("raft_restarts_total", restarts, counts.RaftRestarts.Transfer.Load(), "reason", "transfer") // always 0
}

func (s scrape) jobs(jobs []node.JobStatus, failures map[string]uint64) {
	failing, done, total := make(map[string]float64), make(map[string]float64), make(map[string]float64)
	for _, job := range jobs {
		failing[job.Kind] += oneIf(job.Error != "")
		done[job.Kind] += float64(job.Done)
		total[job.Kind] += float64(job.Total)
	}
	for kind, count := range failures {
		s.gauge("jobs_failing", "Background jobs of the leader whose last attempt has failed.", failing[kind], "kind", kind)
		s.gauge("jobs_progress", "Rows, runs or steps that the leader's unfinished jobs have completed in their current phase.", done[kind], "kind", kind)
		s.gauge("jobs_size", "Rows that the leader's unfinished indexes, backfills and migrations have to process in their current phase.", total[kind], "kind", kind)
		s.counter("job_failures_total", "Failed attempts of background jobs while this node was the leader.", count, "kind", kind)
	}
}

// backlogs has a series for each schedule and outbox of the service, also while it is idle.
func (s scrape) backlogs(status node.Status, declared []core.Backlog) {
	for _, backlog := range declared {
		var job node.JobStatus
		if i := slices.IndexFunc(status.Jobs, func(j node.JobStatus) bool { return j.Kind == backlog.Kind && j.Name == backlog.Name }); i >= 0 {
			job = status.Jobs[i]
		}
		age := 0.0
		if job.Failed > 0 {
			age = max(status.Time.Sub(job.FailingSince).Seconds(), 0)
		}
		labels := []string{"kind", backlog.Kind, "name", strings.ToValidUTF8(backlog.Name, "\uFFFD")}
		s.gauge("backlog_rows", "Messages in an outbox, or due rows of a schedule.", float64(job.Backlog), labels...)
		s.gauge("backlog_failed_rows", "Messages or rows of the backlog whose last attempt has failed.", float64(job.Failed), labels...)
		s.gauge("backlog_oldest_failure_seconds", "Time for which the oldest of those has been failing under this leader.", age, labels...)
	}
}

func (s scrape) members(status node.Status) {
	s.gauge("failure_tolerance", "Number of additional voter failures that the cluster tolerates, as seen by this node; -1 without a majority.", float64(status.Tolerance()))
	type kind struct {
		role    string
		reached bool
	}
	kinds := make(map[kind]float64)
	for _, role := range []string{"voter", "learner", "observer"} {
		kinds[kind{role, false}], kinds[kind{role, true}] = 0, 0
	}
	named, notReady, observes := make(map[string]bool), 0.0, false
	for _, m := range status.Members {
		role := roleLabel(m)
		kinds[kind{role, m.Reached}]++
		notReady += oneIf(m.NotReady != "" && role != "observer")
		observes = observes || m.ID == status.ID && role == "observer"
		name := m.Name
		if named[name] {
			name += " " + m.ID // a node and the one that replaces it
		}
		if named[name] = true; m.ID == status.ID {
			continue
		}
		if m.Reached {
			s.gauge("clock_offset_seconds", "Lower bound on how far a member's wall clock is ahead of this node's.", float64(m.ClockOffsetMS)/1000, "member", name)
		}
		if status.Role == node.Leader {
			s.gauge("follower_lag_entries", "Number of log entries by which a member lags. Reported only by the leader.", float64(m.Lag), "member", name)
		}
		if status.Role == node.Leader && (m.Reached || m.SilentMS > 0) {
			s.gauge("follower_contact_seconds", "Time since a member last answered; 0 while it is answering. Reported only by a leader that the member has answered before.", float64(m.SilentMS)/1000, "member", name)
		}
	}
	s.gauge("server_is_observer", "1 if this node is an observer: a member that never votes.", oneIf(observes))
	s.gauge("members_not_ready", "Members that answer this node but cannot serve, apart from observers.", notReady)
	for k, count := range kinds {
		s.gauge("members", "Members, and whether they answer this node.", count, "role", k.role, "reached", strconv.FormatBool(k.reached))
	}
}

// roleLabel counts the leader as a voter, and a standby as a learner.
func roleLabel(m node.Member) string {
	switch {
	case m.Voter:
		return "voter"
	case m.NeverVote:
		return "observer"
	}
	return "learner"
}

// backups adds the metrics of the cluster's backups, as the node with a name sees them.
func (s scrape) backups(b node.BackupStatus, name string) {
	s.gauge("backup_last_success_timestamp_seconds", "When the newest regular backup was up to date; 0 if there is none.", timestamp(b.Last))
	s.gauge("backup_log_archived_timestamp_seconds", "Time up to which the archived log has all writes; 0 if none is known.", timestamp(b.Archived))
	s.gauge("backup_has_member", "1 if a member that answers this node makes the backups.", oneIf(b.Member != ""))
	s.gauge("backup_failing", "1 if the status of the backups has an error.", oneIf(b.Error != ""))
	s.gauge("backup_refused", "1 if another cluster owns or shares the backup location.", oneIf(b.Refused))
	if b.Member == name {
		s.counter("backup_failures_total", "Failed attempts to write to the backup location. Reported only by the member that makes the backups.", b.Failures)
	}
}

func (s scrape) calls(counts stats.Snapshot) {
	for api := range stats.APIs {
		for operation, calls := range counts.Calls {
			for outcome := range stats.Outcomes {
				s.counter("calls_total", "Completed calls. Calls with api=peer are also counted by the node that forwarded them.",
					calls[api][outcome].Load(), "operation", operation, "api", api.String(), "outcome", outcome.String())
			}
		}
		const durations = "Time from the arrival of a call to its reply."
		s.histogram("call_duration_seconds", durations, counts.Reads[api].Read(), "kind", "read", "api", api.String())
		s.histogram("call_duration_seconds", durations, counts.Writes[api].Read(), "kind", "write", "api", api.String())
	}
	for outcome := range stats.Outcomes {
		s.counter("forwarded_calls_total", "Call attempts that this node has forwarded to the leader.", counts.Forwarded[outcome].Load(), "result", outcome.String())
	}
	s.gauge("calls_waiting", "Calls waiting to be added to a log entry. The limit is 65,536.", float64(counts.Waiting))
	s.histogram("entry_calls", "Calls in each log entry that this node has proposed.", counts.EntryCalls.Read())
	s.histogram("read_round_duration_seconds", "Time to confirm leadership for pending reads.", counts.ReadRounds.Read())
	s.gauge("remembered_calls", "Cached replies of calls with an id that their caller chose. The limit is 8,388,608.", float64(counts.CachedReplies))
	s.gauge("calls_blocked", "Calls that wait on the leader until their operations can continue.", float64(counts.Blocked))
	s.counter("call_panics_total", "Panics in service code on this node.", counts.Mistakes.Panics)
	s.counter("call_timeouts_total", "Calls that this node has abandoned at their time limit.", counts.Mistakes.Timeouts)
	s.counter("call_late_uses_total", "Calls whose Tx, View or iterator was used after they had ended.", counts.Mistakes.LateUses)
	s.gauge("calls_abandoned_running", "Abandoned calls that are still running. Each may occupy a processor.", float64(counts.Mistakes.Runaways))
	s.gauge("watchers_waiting", "Watches that have read all changes and wait for the next.", float64(counts.Watchers))
	s.counter("keys_ended_total", "Expired keys that this node has deleted as the leader.", counts.KeysExpired)
}

func (s scrape) storage(counts stats.Snapshot) {
	s.histogram("wal_sync_duration_seconds", "Time to sync the log to disk.", counts.Syncs.Read())
	s.gauge("wal_bytes", "Size of the log.", float64(counts.LogBytes))
	s.gauge("state_disk_bytes", "Size of the state on disk.", float64(counts.StateBytes))
	if counts.FreeBytes >= 0 {
		s.gauge("disk_free_bytes", "Free space on the disk of the data directory.", float64(counts.FreeBytes))
	}
	const snapshots = "Snapshots that this node has taken, sent to a member, or received, and attempts to take or send one that failed."
	s.counter("snapshots_total", snapshots, counts.Snapshots.Taken.Load(), "what", "taken")
	s.counter("snapshots_total", snapshots, counts.Snapshots.Sent.Load(), "what", "sent")
	s.counter("snapshots_total", snapshots, counts.Snapshots.Received.Load(), "what", "received")
	s.counter("snapshots_total", snapshots, counts.Snapshots.Failed.Load(), "what", "failed")
}

// gauge, counter and histogram add one series. Its labels are names and values in turn.
func (s scrape) gauge(name, help string, value float64, labels ...string) {
	desc := describe(name, help, labels)
	metric, err := prometheus.NewConstMetric(desc, prometheus.GaugeValue, value)
	s.add(desc, metric, err)
}

func (s scrape) counter(name, help string, value uint64, labels ...string) {
	desc := describe(name, help, labels)
	metric, err := prometheus.NewConstMetric(desc, prometheus.CounterValue, float64(value))
	s.add(desc, metric, err)
}

func (s scrape) histogram(name, help string, h stats.Histogram, labels ...string) {
	buckets, below := make(map[float64]uint64), uint64(0)
	for i, bound := range h.Bounds {
		below += h.Counts[i]
		buckets[bound] = below
	}
	desc := describe(name, help, labels)
	metric, err := prometheus.NewConstHistogram(desc, h.Count(), h.Sum, buckets)
	s.add(desc, metric, err)
}

func (s scrape) add(desc *prometheus.Desc, metric prometheus.Metric, err error) {
	if err != nil {
		metric = prometheus.NewInvalidMetric(desc, err)
	}
	s <- metric
}

func describe(name, help string, labels []string) *prometheus.Desc {
	values := make(prometheus.Labels, len(labels)/2)
	for i := 0; i < len(labels); i += 2 {
		values[labels[i]] = labels[i+1]
	}
	return prometheus.NewDesc("quorate_"+name, help, nil, values)
}

func oneIf(condition bool) float64 {
	if condition {
		return 1
	}
	return 0
}
