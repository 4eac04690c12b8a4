package replica

import (
	"errors"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/replication/leaderjob"
)

func (r *Replica) newJobRunner(p *proposer) *leaderjob.Runner {
	return leaderjob.New(leaderjob.Config{Group: p.group, Calls: p.served.Load, IsTransient: isTransient, Log: r.config.Log})
}

// isTransient reports whether the step of a job has failed because of the cluster's condition, which has its own reports.
func isTransient(err error) bool {
	e, ok := errors.AsType[*quorate.Error](err)
	return ok && (e.Code == quorate.CodeUnavailable || e.Code == quorate.CodeOverloaded || quorate.OutcomeUnknown(e))
}
