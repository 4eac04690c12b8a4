//go:build unix

package job

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"
)

// runRelay is the main function of the relay. It returns the exit code of the command when the whole job has ended.
func runRelay(mark string, lifeline, requestPipe, reports *os.File) int {
	witnessed := make(chan os.Signal, signalBuffer)
	signal.Notify(witnessed, forwarded()...)
	job, err := newTree(relayName, mark)
	if err != nil {
		send(reports, report{Failure: fmt.Sprintf("supervise it: %v", err)})
		return exitKilled
	}
	decoder := json.NewDecoder(requestPipe)
	var command launch
	if decoder.Decode(&command) != nil {
		return exitKilled
	}
	if job.child, err = command.start(mark, witnessed); err != nil {
		errno, _ := errors.AsType[syscall.Errno](err)
		send(reports, report{Errno: errno, Failure: err.Error()})
		return exitKilled
	}
	if !command.relay(job, witnessed, decodeAll[signalEvent](decoder), receive[signalEvent](lifeline), reports) {
		job.kill()
		return exitKilled
	}
	send(reports, report{Ended: true, Signal: job.childSignal})
	return job.childCode
}

// start starts the command. It must run on the main thread, as init does: on Linux the command dies with that thread.
func (l launch) start(mark string, witnessed chan os.Signal) (pid int, err error) {
	var args []string
	for _, arg := range l.Args {
		args = append(args, string(arg))
	}
	for _, ignored := range l.Ignored {
		signal.Ignore(ignored) // for the command to inherit
		defer signal.Notify(witnessed, ignored)
	}
	attributes := commandAttributes(mark)
	attributes.Files = []uintptr{0, 1, 2}
	attributes.Sys.Setpgid = !l.HasTerminal
	for len(witnessed) > 0 {
		<-witnessed // the command has missed it
	}
	pid, err = syscall.ForkExec(string(l.Path), args, attributes)
	if err == syscall.ENOEXEC { // a script without #!, which execvp(3) runs too
		return syscall.ForkExec("/bin/sh", append([]string{"sh", "--", string(l.Path)}, args[1:]...), attributes)
	}
	return pid, err
}

// relay forwards signals until the job has ended. It returns false as soon as the caller or the guard has closed its pipe.
func (l launch) relay(job *tree, witnessed <-chan os.Signal, fromCaller, fromGuard <-chan signalEvent, reports *os.File) bool {
	filter := newSignalFilter(slices.Contains(l.Ignored, syscall.SIGINT))
	sender := signalSender{
		job: job, group: processGroup(), controlsTerminal: l.HasTerminal && l.LeadsSession,
		reached: make(map[syscall.Signal]map[identity]bool),
	}
	poll := time.NewTicker(pollInterval)
	defer poll.Stop()
	var outlived <-chan time.Time // fires once, noticeDelay after the command's exit
	for {
		select {
		case event, open := <-fromGuard:
			if !open {
				return false
			}
			filter.record(event, time.Now())
		case event, open := <-fromCaller:
			if !open {
				return false
			}
			filter.record(event, time.Now())
		case received := <-witnessed:
			filter.record(signalEvent{received.(syscall.Signal), atRelay}, time.Now())
			send(reports, report{Signal: received.(syscall.Signal)})
		case <-filter.due():
			if sig, scope := filter.next(); scope != toNobody {
				sender.send(sig, scope)
			}
		case <-job.exits:
			if job.reap() && job.ended() {
				return true
			}
		case <-poll.C:
			job.track()
			if job.childExited && job.ended() {
				return true
			}
			if job.childExited && outlived == nil {
				outlived = time.After(noticeDelay)
			}
			sender.sendOwed()
		case <-outlived:
			job.notify(noticeOutlived)
		}
	}
}
