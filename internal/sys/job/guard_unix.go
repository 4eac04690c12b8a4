//go:build unix

package job

import (
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"
)

// runGuard is the main function of the guard. It returns the exit code of the relay, which is the command's.
func runGuard(mark string, deadlinePipe, requests, reports *os.File) int {
	witnessed := make(chan os.Signal, signalBuffer)
	signal.Notify(witnessed, forwarded()...)
	var lifeline *os.File
	job, err := newTree(guardName, mark)
	if err == nil {
		lifeline, err = startRelay(job, requests, reports)
	}
	if err == nil {
		defer lifeline.Close()
		defer job.kill()
		// A new group is not enough: a parent in the same session would change whether the job's group is orphaned.
		_, err = syscall.Setsid()
	}
	if err != nil {
		send(reports, report{Failure: fmt.Sprintf("supervise it: %v", err)})
		return exitKilled
	}
	for len(witnessed) > 0 {
		<-witnessed // it was sent to the caller's group
	}
	go func() { // a stopped relay must not delay the deadline
		for received := range witnessed {
			send(lifeline, signalEvent{received.(syscall.Signal), atGuard})
		}
	}()
	deadlines := receive[time.Duration](deadlinePipe)
	deadline, open := <-deadlines
	if open && sharedClock() < deadline {
		send(reports, report{Guarded: true})
	}
	for open && !job.childExited {
		left := deadline - sharedClock()
		if left <= 0 {
			job.kill() // first: the pipe may be full if the caller is stopped
			send(reports, report{Expired: true})
			return exitKilled
		}
		select {
		case deadline, open = <-deadlines:
		case <-job.exits:
			job.reap()
		case <-time.After(min(left, pollInterval)):
			job.track()
		}
	}
	if !job.childExited {
		return exitKilled
	}
	return job.childCode
}

// startRelay starts the relay in the current process group, and returns the writing end of its lifeline.
func startRelay(job *tree, requests, reports *os.File) (*os.File, error) {
	reader, lifeline, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer closeAll(reader, requests)
	relay := helperCommand(relayName)
	relay.Stdin, relay.Stdout, relay.Stderr = os.Stdin, os.Stdout, os.Stderr
	if err := startHelper(relay, job.mark, reader, requests, reports); err != nil {
		closeAll(lifeline)
		return nil, err
	}
	job.child = relay.Process.Pid
	return lifeline, nil
}
