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

// source is the process that has received a signal.
type source int

const (
	atCaller source = iota
	atRelay
	atGuard
	// answered is no new signal: the caller has passed on all that it received together with one of the relay's.
	answered
)

// signalEvent is a signal and who has received it.
type signalEvent struct {
	Signal syscall.Signal
	Source source
}

// signalFilter decides which signals the job has missed. The system does not tell a process who else has received a
// signal, but one to the caller's group reaches the relay too, and one to every process of a service also the guard.
type signalFilter struct {
	// ignoresInterrupt is whether the command has inherited SIGINT as ignored.
	ignoresInterrupt bool
	// undecided is the events of the last echoWindow, oldest first.
	undecided []timedEvent
	// last is when each event last happened.
	last map[signalEvent]time.Time
	// unanswered counts the relay's signals that the caller has not answered. That takes long if the caller is stopped.
	unanswered map[syscall.Signal]int
	// interrupted is when the last signal arrived that asks the command to end.
	interrupted time.Time
}

type timedEvent struct {
	signalEvent
	at time.Time
}

func newSignalFilter(ignoresInterrupt bool) *signalFilter {
	return &signalFilter{ignoresInterrupt: ignoresInterrupt, last: make(map[signalEvent]time.Time), unanswered: make(map[syscall.Signal]int)}
}

func (f *signalFilter) record(e signalEvent, now time.Time) {
	f.undecided = append(f.undecided, timedEvent{e, now})
	f.last[e] = now
	if e.Source == atRelay {
		f.unanswered[e.Signal]++
	}
	if e.Source != answered && (e.Signal == syscall.SIGTERM || e.Signal == syscall.SIGINT && !f.ignoresInterrupt) {
		f.interrupted = now
	}
}

// due returns a channel that fires when next must be called.
func (f *signalFilter) due() <-chan time.Time {
	if len(f.undecided) == 0 {
		return nil
	}
	return time.After(time.Until(f.undecided[0].at.Add(echoWindow)))
}

// next decides the oldest event.
func (f *signalFilter) next() (syscall.Signal, scope) {
	e := f.undecided[0]
	f.undecided = f.undecided[1:]
	sig := e.Signal
	also := func(other source) bool { return e.at.Sub(f.last[signalEvent{sig, other}]) < echoWindow }
	switch {
	case sig == stopRequest && e.at.Sub(f.interrupted) < stopWindow:
		return syscall.SIGTERM, toNobody
	case sig == stopRequest:
		return syscall.SIGTERM, toAllGroups
	case e.Source == answered:
		f.unanswered[sig]--
	case e.Source == atRelay && !also(atGuard):
		return sig, toOtherGroups
	case e.Source == atGuard && !also(atRelay):
		return sig, toAllGroups
	case e.Source == atCaller && f.unanswered[sig] == 0 && !also(atGuard):
		return sig, toAllGroups
	}
	return sig, toNobody
}

// signalSender chooses the processes that receive a signal. It addresses them one by one, because the caller's group
// may contain processes outside the job, such as the rest of a pipeline.
type signalSender struct {
	job *tree
	// group is the process group of the caller.
	group int
	// controlsTerminal is whether the caller leads a session with a terminal, whose hangup then reaches only the caller.
	controlsTerminal bool
	// reached has, for SIGHUP and each terminating signal that was sent, the processes of that time and whether they got it.
	reached map[syscall.Signal]map[identity]bool
}

// send sends a signal to the command or, after its exit, to the orphans. A terminating signal also goes to the caller's
// group and the groups of the command and the orphans. SIGHUP is not one if it may ask the command for a reload.
func (s *signalSender) send(sig syscall.Signal, to scope) {
	ended := s.job.childExited
	hangup := sig == syscall.SIGHUP && (ended || to == toOtherGroups || s.controlsTerminal && !hasTerminal())
	terminating := sig == syscall.SIGINT || sig == syscall.SIGTERM || sig == syscall.SIGQUIT || hangup
	members := s.job.members()
	groups := map[int]bool{s.group: true}
	for _, p := range members {
		groups[p.group] = groups[p.group] || p.root
	}
	reached := make(map[identity]bool)
	for _, p := range members {
		hasIt := to == toOtherGroups && p.group == s.group
		reached[p.identity] = hasIt || terminating && groups[p.group] || p.root && (ended || p.pid == s.job.child)
		if reached[p.identity] && !hasIt {
			_ = syscall.Kill(p.pid, sig) // it may have exited
		}
	}
	if terminating || sig == syscall.SIGHUP {
		s.reached[sig] = reached
	}
}

// sendOwed sends signals to the orphans that have missed them, once the command has exited. Otherwise the worker of
// "timeout 1h worker" in a terminated script, or one that was just being forked, would keep the lock.
func (s *signalSender) sendOwed() {
	if !s.job.childExited {
		return
	}
	for sig, reached := range s.reached {
		switch {
		case sig == s.job.childSignal:
			s.sendToOrphans(sig, func(process) bool { return true })
		case sig != syscall.SIGHUP:
			// The command has handled it. Newer processes are its cleanup, and those in other sessions its own concern.
			s.sendToOrphans(sig, func(p process) bool {
				_, listed := reached[p.identity]
				return listed && sessionOf(p.pid) == sessionOf(0)
			})
		}
	}
	if s.job.childSignal == syscall.SIGINT && s.reached[syscall.SIGINT] != nil {
		s.sendToOrphans(syscall.SIGTERM, func(p process) bool { return p.ignoresInterrupt }) // a script's "worker &"
	}
}

// sendToOrphans sends a signal to the chosen orphans that have not got it, and to their descendants in the same group.
func (s *signalSender) sendToOrphans(sig syscall.Signal, chosen func(process) bool) {
	if s.reached[sig] == nil {
		s.reached[sig] = make(map[identity]bool)
	}
	signaled := make(map[int]int) // the group of each process
	for _, p := range s.job.members() {
		if !s.reached[sig][p.identity] && (p.root || signaled[p.parent] == p.group && p.group != 0) && chosen(p) {
			s.reached[sig][p.identity], signaled[p.pid] = true, p.group
			_ = syscall.Kill(p.pid, sig) // it may have exited
		}
	}
}

func processGroup() int {
	group, _ := unix.Getpgid(0) // it cannot fail for the calling process
	return group
}

func sessionOf(pid int) int {
	session, _ := unix.Getsid(pid) // -1 if the process has exited
	return session
}

// hasTerminal reports whether this process has a controlling terminal.
func hasTerminal() bool {
	terminal, err := os.OpenFile("/dev/tty", os.O_RDONLY|syscall.O_NONBLOCK, 0)
	closeAll(terminal)
	return err == nil
}
