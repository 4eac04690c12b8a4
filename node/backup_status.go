package node

import (
	"cmp"
	"fmt"
	"strings"
	"sync"
	"time"
)

const (
	// backupErrorMax bounds BackupStatus.Error. The status of a member must fit a frame of 64 KiB, also if JSON
	// escapes each byte of the error with six.
	backupErrorMax = 4 << 10
	// archiveLagMax is the age of BackupStatus.Archived that is reported as an error: five times the interval of
	// package backup. A store that is slow or hangs returns no error of its own.
	archiveLagMax = 5 * time.Minute
)

// ownBackups returns the result of Config.Backups, nil if this node has none.
func (n *Node) ownBackups() *BackupStatus {
	if n.config.Backups == nil {
		return nil
	}
	backups := n.config.Backups()
	lag := n.config.platform.Now().Sub(backups.Archived) + time.Duration(n.clockOffset.Load())
	if backups.Error == "" && !backups.Unchecked && !backups.Archived.IsZero() && lag > archiveLagMax {
		backups.Error = fmt.Sprintf("the archived log is %v behind: check that the location answers and is fast enough", lag.Round(time.Second))
	}
	if len(backups.Error) > backupErrorMax {
		backups.Error = strings.ToValidUTF8(backups.Error[:backupErrorMax], "") + "…"
	}
	return &backups
}

// backupTimes has the newest times that any member has reported, so that the status still has them while the
// member that made the backups does not answer.
type backupTimes struct {
	// mu guards the fields below.
	mu             sync.Mutex
	last, archived time.Time
}

// observe adds the times in the replies of members, and returns a status that has only the newest times.
func (t *backupTimes) observe(replies []statusReply) BackupStatus {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, reply := range replies {
		backups := cmp.Or(reply.Backups, reply.IdleBackups, &BackupStatus{})
		if backups.Last.After(t.last) {
			t.last = backups.Last
		}
		if backups.Archived.After(t.archived) {
			t.archived = backups.Archived
		}
	}
	return BackupStatus{Last: t.last, Archived: t.archived, Unchecked: true}
}

// clusterBackups returns Status.Backups, from the members and their replies in the same order.
func (n *Node) clusterBackups(members []Member, replies []statusReply) *BackupStatus {
	known := n.backupTimes.observe(replies)
	var term uint64
	for _, reply := range replies {
		term = max(term, reply.Term)
	}
	var onDuty *BackupStatus
	var scheduled []string
	for i, m := range members {
		backups := replies[i].Backups
		if backups != nil && backups.Unchecked { // its own times may be from an earlier turn on duty
			backups.Last, backups.Archived = known.Last, known.Archived
		}
		if backups != nil && m.Role == Leader && m.Term == term {
			backups.Member = cmp.Or(backups.Member, m.Name)
			return backups
		}
		if onDuty == nil && backups != nil && backups.Member != "" {
			onDuty = backups
		}
		if m.Backups && m.Reached {
			scheduled = append(scheduled, m.Name+" has a schedule and has not taken over")
		} else if m.Backups {
			scheduled = append(scheduled, m.Name+" has a schedule and does not answer")
		}
	}
	if onDuty != nil || len(scheduled) == 0 {
		return onDuty
	}
	known.Error = "no member makes backups: " + strings.Join(scheduled, "; ")
	return &known
}
