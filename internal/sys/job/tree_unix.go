//go:build unix

package job

import (
	"os"
	"os/signal"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// interruptBit is SIGINT in a set of signals.
const interruptBit = 1 << (uint(syscall.SIGINT) - 1)

// identity tells a process from a later one with the same id. started is 0 on systems where it is unknown.
type identity struct {
	pid     int
	started int64
}

// process is an entry in the system's table of processes.
type process struct {
	identity
	parent, group int
	// name is chosen by the process, and is empty if the system hides it.
	name string
	// ignoresInterrupt is whether the process ignores SIGINT, on Linux and macOS.
	ignoresInterrupt bool
	// root is set for a member of a tree whose parent is not a member: the helper's child, or an orphan.
	root bool
}

// tree is the descendants of a helper. Only one goroutine uses it, so no child is reaped between being listed and signaled.
type tree struct {
	// mark identifies the job in the environment of its processes, on macOS.
	mark string
	// child is the process that the helper has started. childCode is valid once childExited is set, and so
	// is childSignal, the signal that has killed it, if any.
	child       int
	childExited bool
	childCode   int
	childSignal syscall.Signal
	// childless is whether the last reap has left no children.
	childless bool
	// exits receives SIGCHLD.
	exits chan os.Signal
	// known is the result of the last listing. Where orphans are not adopted, it keeps them in the tree.
	known map[identity]bool
}

// newTree prepares this process to have descendants.
func newTree(name, mark string) (*tree, error) {
	t := &tree{mark: mark, exits: make(chan os.Signal, 1)}
	signal.Notify(t.exits, syscall.SIGCHLD)
	return t, becomeHelper(name)
}

// members lists the processes of the tree, each after its parent.
//
// The system's table may omit processes, as with the mount option hidepid of /proc, so each parent is asked for its
// children too. A hidden child of a hidden process is found only when it has become an orphan.
func (t *tree) members() []process {
	all, _ := listProcesses() // without a table, all processes are hidden
	self := os.Getpid()
	children, isKnown, isListed := make(map[int][]process), make(map[int]bool), make(map[int]bool)
	for _, p := range all {
		children[p.parent] = append(children[p.parent], p)
		isKnown[p.pid], isListed[p.pid] = t.known[p.identity], true
	}
	hiddenAmong := func(pids []int, parent int) (hidden []process) {
		for _, pid := range pids {
			if group, err := unix.Getpgid(pid); !isListed[pid] && err != syscall.ESRCH {
				isListed[pid] = true
				hidden = append(hidden, process{identity: identity{pid: pid}, parent: parent, group: group})
			}
		}
		return hidden
	}
	own := childrenOf(self)
	if t.child != 0 && !t.childExited {
		own = append(own, t.child)
	}
	var members []process
	for _, p := range append(all, hiddenAmong(own, self)...) {
		if p.parent == self || !adoptsOrphans && !isKnown[p.parent] && (isKnown[p.pid] || isMarked(p, t.mark)) {
			p.root = true
			members = append(members, p)
		}
	}
	t.known = make(map[identity]bool)
	for i := 0; i < len(members); i++ {
		p := members[i]
		t.known[p.identity] = true
		members = append(members, children[p.pid]...)
		members = append(members, hiddenAmong(childrenOf(p.pid), p.pid)...)
		delete(children, p.pid) // the table is not read atomically, so it may have a cycle
	}
	return members
}

// track notes new descendants before they can become orphans, on systems that would lose them then.
func (t *tree) track() {
	if !adoptsOrphans {
		t.members()
	}
}

// reap collects the children that have exited, and reports whether there were any.
func (t *tree) reap() (reaped bool) {
	for {
		var status syscall.WaitStatus
		pid, err := syscall.Wait4(-1, &status, syscall.WNOHANG, nil)
		if pid <= 0 {
			t.childless = err == syscall.ECHILD
			return reaped
		}
		reaped = true
		if pid == t.child && !t.childExited {
			t.childExited, t.childCode = true, exitCode(status)
			if status.Signaled() {
				t.childSignal = status.Signal()
			}
		}
	}
}

// ended reports whether no process was left at the last reap.
func (t *tree) ended() bool { return t.childless && (adoptsOrphans || len(t.members()) == 0) }

// kill kills all processes, including those that are started meanwhile, and waits until they are gone. It can only wait
// for a process that it has no permission to signal, and says so.
func (t *tree) kill() {
	t.reap()
	late := time.After(noticeDelay)
	for pause := time.Millisecond; !t.ended(); pause = min(2*pause, pollInterval) {
		for _, p := range t.members() {
			_ = syscall.Kill(p.pid, syscall.SIGKILL)
		}
		select {
		case <-late:
			t.notify(noticeUnkilled)
		case <-time.After(pause):
		}
		if t.reap() {
			pause = time.Millisecond // hidden processes appear one generation at a time
		}
	}
}

// notify names the processes of the tree on standard error. A reader that is slow or gone must not delay or end the
// helper, and an os.File would raise SIGPIPE.
func (t *tree) notify(format string) {
	var names []string
	for _, p := range t.members() {
		names = append(names, describeProcess(p.pid, p.name))
	}
	go func() { _, _ = syscall.Write(syscall.Stderr, notice(format, names)) }()
}
