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
	signal.Notify(make(chan os.Signal, 1), forwarded()...) // caught and not ignored, which children would inherit
	job, err := newTree(guardName, mark)
	if err == nil {
		var lifeline *os.File
		lifeline, err = startRelay(job, requests, reports)
		defer lifeline.Close()
		defer job.kill()
	}
	if err == nil {
		// A new group is not enough: a parent in the same session would change whether the job's group is orphaned.
		_, err = syscall.Setsid()
	}
	if err != nil {
		send(reports, report{Failure: fmt.Sprintf("supervise it: %v", err)})
		return exitKilled
	}
	deadlines := receive[time.Duration](deadlinePipe)
	deadline, open := <-deadlines
	if open && sharedClock() < deadline {
		send(reports, report{Guarded: true})
	}
	for open && !job.childExited {
		left := deadline - sharedClock()
		if left <= 0 {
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
		return lifeline, err
	}
	job.child = relay.Process.Pid
	return lifeline, nil
}
