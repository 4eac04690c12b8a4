package bulk

import "github.com/quorate/quorate"

// requestsMax is how many requests a run has in flight, so that it reads and a node decodes while the cluster commits.
const requestsMax = 3

// pipeline runs the first halves of some jobs concurrently, and their second halves in order, on the goroutine of its caller.
// The caller must call drain.
type pipeline struct{ running []chan func() error }

// start starts a job, and then finishes the oldest jobs until fewer than depth are running.
func (p *pipeline) start(depth int, job func() (finish func() error)) error {
	done := make(chan func() error, 1)
	p.running = append(p.running, done)
	go func() { done <- job() }()
	for len(p.running) >= depth {
		if err := p.finishOldest(); err != nil {
			return err
		}
	}
	return nil
}

func (p *pipeline) finishOldest() error {
	finish := <-p.running[0]
	p.running = p.running[1:]
	return finish()
}

// drain finishes all jobs, and returns the first error. The outcome of that error is unknown if the outcome of any error is.
func (p *pipeline) drain(err error) error {
	for len(p.running) > 0 {
		if next := p.finishOldest(); err == nil || next != nil && quorate.OutcomeUnknown(next) && !quorate.OutcomeUnknown(err) {
			err = next
		}
	}
	return err
}
