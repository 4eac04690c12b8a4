package monitor

import (
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/node"
)

// The values of View.Health.
const (
	OK       = "ok"       // all members serve, apart from observers and stopped standbys
	Degraded = "degraded" // a member does not, is damaged or is catching up
	Down     = "down"
)

// health concerns only the members, because scripts wait for OK before they continue an upgrade.
func health(s node.Status) string {
	isImpaired := func(m node.Member) bool {
		return !IsObserver(m) && !IsStoppedStandby(s, m) && (!Serves(m) || RoleOf(s, m) == "learner" || m.Integrity.Damage != nil)
	}
	switch {
	case slices.ContainsFunc(s.Attention, isOutage):
		return Down
	case slices.ContainsFunc(s.Members, isImpaired), len(s.Differences()) > 0:
		return Degraded
	}
	return OK
}

// IsStoppedStandby reports whether a member is a standby that does not answer, as after scaling down. Nothing waits for it.
func IsStoppedStandby(s node.Status, m node.Member) bool {
	return !m.Reached && RoleOf(s, m) == "standby"
}

func isOutage(c node.Concern) bool {
	return c.Kind == "no_majority" || c.Kind == "no_leader" || c.Kind == "none_serves"
}

// Unanswered returns the view while no node returns a status. It keeps the history.
func (v View) Unanswered(err error) View {
	v.Summary, v.Health = err.Error(), Down
	v.Members, v.Facts, v.Status.Attention = nil, nil, nil
	return v
}

// subjectOf tells apart the concerns of one kind. It omits the figures and times of a cause, which change while the
// condition lasts.
func subjectOf(c node.Concern) string {
	if c.Member != "" || isOutage(c) {
		return c.Member
	}
	subject, _, _ := strings.Cut(c.Cause, " since ")
	subject, _, _ = strings.Cut(subject, ": ")
	return subject
}

// openConcerns is the concerns whose beginning was an event, and whose end was not yet.
type openConcerns []openConcern

// openConcern is a concern, and the term of the leader in the last status that has listed it.
type openConcern struct {
	node.Concern
	term uint64
}

// isFoundByLeader reports whether each leader has to find a concern anew, by running a job or by reading the rows.
func isFoundByLeader(c node.Concern) bool {
	return c.Kind == "job_failing" || c.Kind == "duplicate_keys" || c.Kind == "table_omitted" || c.Kind == "invalid_rows"
}

// observe returns an event for each concern that has ended or begun. The status is settled if it has the leader of the
// previous status. wasUp is true if an earlier status had no outage.
func (open *openConcerns) observe(now time.Time, s node.Status, settled, wasUp bool) (events []Event) {
	added, term := slices.Clone(s.Attention), leaderOf(s).Term
	var lasting openConcerns
	for _, old := range *open {
		i := slices.IndexFunc(added, func(c node.Concern) bool { return c.Kind == old.Kind && subjectOf(c) == subjectOf(old.Concern) })
		switch {
		case i >= 0:
			lasting = append(lasting, openConcern{added[i], term})
			added = slices.Delete(added, i, i+1)
		case !canJudge(s, settled, old.Concern):
			lasting = append(lasting, old)
		case isFoundByLeader(old.Concern) && old.term != term:
			// No status says when the new leader has looked, so its silence proves no repair.
			events = append(events, Event{now.UnixMilli(), Info, "Unknown under the new leader, which has not reported it so far: " + old.Cause})
		default:
			events = append(events, Event{now.UnixMilli(), Good, "Resolved: " + old.Cause})
		}
	}
	for _, c := range added {
		if c.Kind == "member_not_ready" && !settled {
			continue // no member can serve during an election, which has its own event
		}
		event := Event{now.UnixMilli(), Bad, c.Cause}
		// A monitor starts with its node, so it sees the cluster form and elect a leader. That is no change for the worse.
		if c.Severity == node.Notice || isOutage(c) && !wasUp {
			event.Level = Info
		}
		if c.Detail != "" {
			event.Text += ": " + c.Detail
		}
		events = append(events, event)
		lasting = append(lasting, openConcern{c, term})
	}
	*open = lasting
	return events
}

// canJudge reports whether a status would list a concern that still holds. A silent member reports no damage, and a
// cluster without a leader no failing job.
func canJudge(s node.Status, settled bool, c node.Concern) bool {
	switch {
	case c.Kind == "member_unreached" || c.Kind == "no_majority":
		return true
	case health(s) == Down:
		return false
	case isOutage(c):
		return true
	case c.Kind == "migration_waiting" && s.NotReady != "":
		return false
	case strings.HasPrefix(c.Kind, "backup_") && s.Backups != nil && s.Backups.Unchecked && s.Backups.Error == "":
		return false // the member that takes over has yet to meet the same trouble
	}
	return settled && !slices.ContainsFunc(s.Members, func(m node.Member) bool { return m.Name == c.Member && !m.Reached })
}
