package replica

import (
	"errors"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/replication/leaderjob"
)

func (r *Replica) newJobRunner(p *proposer) *leaderjob.Runner {
	return leaderjob.New(leaderjob.Config{Group: p.group, Calls: p.served.Load, IsTransient: isTransient, Log: r.config.Log})
}

// runJobs runs the jobs of each term that this node leads, until the replica closes.
func (r *Replica) runJobs(router *router, migrations leaderjob.Source) {
	p := router.proposer
	router.jobs.Run(r.closing, p.expiryJobs, p.wakeJobs, p.auditJobs, indexer{p, r.config.Service, r.config.Log}.jobs, migrations)
}

// Jobs returns the jobs that have work or are failing; none unless this node leads.
func (r *Replica) Jobs() []leaderjob.Status {
	if router := r.router.Load(); router != nil {
		return router.jobs.Jobs()
	}
	return nil
}

// jobFailures returns the number of failed steps for each kind of job.
func (r *Replica) jobFailures() map[string]uint64 {
	router, failures := r.router.Load(), make(map[string]uint64)
	for _, kind := range leaderjob.Kinds() {
		failures[string(kind)] = 0
		if router != nil {
			failures[string(kind)] = router.jobs.Failures(kind)
		}
	}
	return failures
}

// isTransient reports whether the step of a job has failed because of the cluster's condition, which has its own reports.
func isTransient(err error) bool {
	e, ok := errors.AsType[*quorate.Error](err)
	return ok && (e.Code == quorate.CodeUnavailable || e.Code == quorate.CodeOverloaded || quorate.OutcomeUnknown(e))
}
