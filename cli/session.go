package cli

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/client"
	numbering "github.com/quorate/quorate/internal/base/session"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/callreply"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/sys/dial"
)

// session is the connection of one command to the nodes.
type session struct {
	flags  *clientFlags
	client *client.Client
	dialer *dialer
	// ctx is canceled with the command, or if no address is a node.
	ctx    context.Context
	cancel context.CancelFunc
	// interrupt is canceled when the user interrupts the command.
	interrupt context.Context
}

// open returns a session. It connects at the first call.
func (r *clientFlags) open(ctx context.Context) (*session, error) {
	if err := r.check(); err != nil {
		return nil, err
	}
	l := &session{flags: r, interrupt: ctx}
	l.ctx, l.cancel = context.WithCancel(ctx)
	l.dialer = newDialer(r, l.cancel)
	config := client.Config{Addrs: r.addrs, Login: r.login, Timeout: r.timeout, Dial: r.keepCluster(l.dialer.dial), Log: slog.New(slog.DiscardHandler)}
	dial.SetForClient(&config, r.network)
	var err error
	l.client, err = client.Open(r.service, config)
	if err != nil {
		l.cancel()
		return nil, usage("--addr: %v", err)
	}
	return l, nil
}

func (l *session) close() {
	l.cancel()
	_ = l.client.Close() // always nil
}

// run tries a call at one node after another until the timeout. All attempts of a write have the
// same id, so that it takes effect once.
func (l *session) run(call quorate.Call, writes bool) (quorate.Reply, error) {
	if writes {
		call.ID = quorate.CallID(l.flags.id)
		if call.ID == "" {
			// An id in a session of its own (130 random bits) does not count among those that callers
			// choose, of which another client may have used up all.
			call.ID = quorate.CallID(numbering.ID(rand.Text(), 1))
			bridge.Raw(&call).AckedBelow = 1
		}
	} else {
		call.StaleMax = time.Duration(l.flags.stale)
	}
	wait := time.Duration(l.flags.waitFor)
	quorate.Wait(wait)(&call)
	bridge.Raw(&call).Database = l.flags.database
	bridge.Raw(&call).Shows = true
	ctx, cancel := context.WithTimeout(l.ctx, wait+l.flags.timeout)
	defer cancel()
	reply := l.client.Execute(ctx, []quorate.Call{call})[0]
	if reply.Err == nil {
		reply.Value, reply.Err = callreply.Shown(reply.Value)
	}
	if reply.Err == nil {
		return reply, nil
	}
	f := l.outcome(writes, reply.Err)
	if f.mayHaveBeenApplied() {
		same := strings.Replace(sameID(string(call.ID)), "--id", "--"+l.flags.idName, 1)
		f.Message += fmt.Sprintf("; it may have been applied: repeat the command with %s, under which it takes effect once", same)
		f.ID = string(call.ID)
	}
	return reply, f
}

// outcome returns the failure of a call, with what is certain about its effect. If that is unknown, the caller
// adds how to retry.
func (l *session) outcome(writes bool, err error) *failure {
	e, ok := errors.AsType[*quorate.Error](err)
	if !ok {
		e = &quorate.Error{Code: quorate.CodeInternal, OutcomeUnknown: true, Message: err.Error()}
	}
	interrupted := l.interrupt.Err() != nil
	switch {
	case writes && e.OutcomeUnknown:
		if interrupted {
			e = &quorate.Error{Code: e.Code, Message: "interrupted"}
		}
		f := unavailable(true, "%s", retry.Reason(e))
		f.Code = e.Code
		return f
	case !isTemporary(e.Code):
	case interrupted:
		return failed("interrupted")
	default:
		if f := l.unserved(); f != nil {
			return f
		}
	}
	return callFailure(e, writes)
}

// unserved returns why no node has served a call, if the cause is the addresses or a missing cluster.
func (l *session) unserved() *failure {
	if l.dialer.hasAnswer() {
		if f := l.flags.askUnfounded(l.interrupt); f != nil {
			return f
		}
	}
	return l.dialer.failure(l.flags.program)
}
