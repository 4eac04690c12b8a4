//go:build unix

package job

import (
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// signalBuffer is how many signals may wait for their receiver.
	signalBuffer = 64
	// echoWindow is how far apart a signal to the caller and the same signal to its group may be to count as one.
	// timeout(1) sends both. A signal to the caller alone is forwarded after this delay.
	echoWindow = 100 * time.Millisecond
	// stopWindow is how long after SIGINT or SIGTERM a stopRequest counts as the consequence of that signal.
	stopWindow = time.Second
	// stopRequest asks for SIGTERM because the caller's context has ended.
	stopRequest = syscall.Signal(0)
)

// ignoredAtStart is the signals that this process has inherited as ignored. It is read before main can catch them.
// The Go runtime keeps this information only for these two.
var ignoredAtStart = slices.DeleteFunc([]syscall.Signal{syscall.SIGHUP, syscall.SIGINT}, func(s syscall.Signal) bool { return !signal.Ignored(s) })

// forwarded returns the signals that are passed to a job. Those of job control keep their default action, so a shell
// sees the caller stop and continue. Those that report a process's own faults, children or pipes are not meant for the job.
func forwarded() []os.Signal {
	return append(systemSignals(), syscall.SIGHUP, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGTERM, syscall.SIGABRT,
		syscall.SIGUSR1, syscall.SIGUSR2, syscall.SIGALRM, syscall.SIGVTALRM, syscall.SIGWINCH, syscall.SIGIO)
}

// scope says which processes of a job still need a signal.
type scope int

const (
	toNobody      scope = iota
	toOtherGroups       // the caller's process group has received it
	toAllGroups
)

// signalFilter decides which of the caller's signals the job has missed. The system does not tell the caller whether a
// signal was sent to it or to its whole group, but only in the second case does the relay witness it too.
type signalFilter struct {
	// requests is the undecided signals of the caller, oldest first.
	requests []signalRequest
	// witnessed is when the relay last received each signal. unmatched is set until a request for it has been decided,
	// which may be much later if the caller is stopped.
	witnessed map[syscall.Signal]time.Time
	unmatched map[syscall.Signal]bool
	// interrupted is when SIGINT or SIGTERM was last requested or witnessed.
	interrupted time.Time
}

type signalRequest struct {
	signal syscall.Signal
	at     time.Time
}

// request records that the caller has received a signal.
func (f *signalFilter) request(sig syscall.Signal, now time.Time) {
	f.requests = append(f.requests, signalRequest{sig, now})
	f.noteInterrupt(sig, now)
}

// witness records that the relay has received a signal.
func (f *signalFilter) witness(sig syscall.Signal, now time.Time) {
	if f.witnessed == nil {
		f.witnessed, f.unmatched = make(map[syscall.Signal]time.Time), make(map[syscall.Signal]bool)
	}
	f.witnessed[sig], f.unmatched[sig] = now, true
	f.noteInterrupt(sig, now)
}

func (f *signalFilter) noteInterrupt(sig syscall.Signal, now time.Time) {
	if sig == syscall.SIGINT || sig == syscall.SIGTERM {
		f.interrupted = now
	}
}

// due returns a channel that fires when next must be called.
func (f *signalFilter) due() <-chan time.Time {
	if len(f.requests) == 0 {
		return nil
	}
	return time.After(time.Until(f.requests[0].at.Add(echoWindow)))
}

// next decides the oldest request.
func (f *signalFilter) next() (syscall.Signal, scope) {
	r := f.requests[0]
	f.requests = f.requests[1:]
	switch {
	case r.signal == stopRequest && r.at.Sub(f.interrupted) < stopWindow:
		return syscall.SIGTERM, toNobody
	case r.signal == stopRequest:
		return syscall.SIGTERM, toAllGroups
	case f.unmatched[r.signal]:
		f.unmatched[r.signal] = false
		return r.signal, toOtherGroups
	case r.at.Sub(f.witnessed[r.signal]) < echoWindow:
		return r.signal, toNobody
	}
	return r.signal, toAllGroups
}

// signalSender chooses the processes that receive a signal. It addresses them one by one, because the caller's group
// may contain processes outside the job, such as the rest of a pipeline.
type signalSender struct {
	job *tree
	// group is the process group of the caller.
	group int
	// owed is the terminating signals that were left to a process's parent to pass on.
	owed map[identity]syscall.Signal
}

// send sends a signal to the command or, after its exit, to the orphans. A terminating signal also goes to the caller's
// group and the groups of the command and the orphans. SIGHUP is not one while the command runs: it may ask for a reload.
func (s *signalSender) send(sig syscall.Signal, to scope) {
	ended := s.job.childExited
	terminating := sig == syscall.SIGINT || sig == syscall.SIGTERM || sig == syscall.SIGQUIT || sig == syscall.SIGHUP && ended
	members := s.job.members()
	groups := map[int]bool{s.group: true}
	for _, p := range members {
		groups[p.group] = groups[p.group] || p.root
	}
	for _, p := range members {
		switch {
		case to == toOtherGroups && p.group == s.group:
		case terminating && groups[p.group], p.root && (ended || p.pid == s.job.child):
			delete(s.owed, p.identity)
			_ = syscall.Kill(p.pid, sig) // it may have exited
		case terminating, sig == syscall.SIGHUP:
			s.owed[p.identity] = sig
		}
	}
}

// sendOwed sends the owed signals to the groups of orphans, once the command has exited. Otherwise the worker of
// "timeout 1h worker" in a terminated script would keep the lock for an hour.
func (s *signalSender) sendOwed() {
	if !s.job.childExited || len(s.owed) == 0 {
		return
	}
	orphaned := make(map[int]bool)
	left := make(map[identity]syscall.Signal)
	for _, p := range s.job.members() {
		sig, owed := s.owed[p.identity]
		orphaned[p.group] = orphaned[p.group] || owed && p.root
		switch {
		case !owed, sig == syscall.SIGHUP && s.job.childCode != signalExitBase+int(sig): // the command has handled it
		case orphaned[p.group]:
			_ = syscall.Kill(p.pid, sig) // it may have exited
		default:
			left[p.identity] = sig
		}
	}
	s.owed = left
}

func processGroup() int {
	group, _ := unix.Getpgid(0) // it cannot fail for the calling process
	return group
}
