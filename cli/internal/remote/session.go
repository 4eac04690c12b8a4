package remote

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/client"
	numbering "github.com/quorate/quorate/internal/base/session"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/callreply"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/sys/dial"
)

// Session is the connection of one command to the nodes.
type Session struct {
	Flags  *Flags
	Client *client.Client
	dialer *Dialer
	// Context is canceled with the command, or if no address is a node.
	Context context.Context
	Cancel  context.CancelFunc
	// Interrupt is canceled when the user interrupts the command.
	Interrupt context.Context
}

// Open returns a session. It connects at the first call.
func (r *Flags) Open(ctx context.Context) (*Session, error) {
	if err := r.Check(); err != nil {
		return nil, err
	}
	l := &Session{Flags: r, Interrupt: ctx}
	l.Context, l.Cancel = context.WithCancel(ctx)
	l.dialer = NewDialer(r, l.Cancel)
	config := client.Config{Addrs: r.Addrs, Login: r.Login, Timeout: r.Timeout, Dial: r.keepCluster(l.dialer.Dial), Log: slog.New(slog.DiscardHandler)}
	dial.SetForClient(&config, r.network)
	var err error
	l.Client, err = client.Open(r.Service, config)
	if err != nil {
		l.Cancel()
		return nil, failure.Usage("--addr: %v", err)
	}
	return l, nil
}

// Close ends the calls of the session, and closes its connections.
func (l *Session) Close() {
	l.Cancel()
	_ = l.Client.Close() // always nil
}

// Run tries a call at one node after another until the timeout. All attempts of a write have the
// same id, so that it takes effect once.
func (l *Session) Run(call quorate.Call, writes bool) (quorate.Reply, error) {
	if writes {
		call.ID = quorate.CallID(l.Flags.ID)
		if call.ID == "" {
			// An id in a session of its own (130 random bits) does not count among those that callers
			// choose, of which another client may have used up all.
			call.ID = quorate.CallID(numbering.ID(rand.Text(), 1))
			bridge.Raw(&call).AckedBelow = 1
		}
	} else {
		call.StaleMax = time.Duration(l.Flags.Stale)
	}
	wait := time.Duration(l.Flags.waitFor)
	quorate.Wait(wait)(&call)
	bridge.Raw(&call).Database = l.Flags.Database
	bridge.Raw(&call).Shows = true
	ctx, cancel := context.WithTimeout(l.Context, wait+l.Flags.Timeout)
	defer cancel()
	reply := l.Client.Execute(ctx, []quorate.Call{call})[0]
	if reply.Err == nil {
		reply.Value, reply.Err = callreply.Shown(reply.Value)
	}
	if reply.Err == nil {
		return reply, nil
	}
	f := l.Outcome(writes, reply.Err)
	if f.MayHaveBeenApplied() {
		same := strings.Replace(screen.SameID(string(call.ID)), "--id", "--"+l.Flags.IDName, 1)
		f.Message += fmt.Sprintf("; it may have been applied: repeat the command with %s, under which it takes effect once", same)
		f.ID = string(call.ID)
	}
	return reply, f
}

// Outcome returns the failure of a call, with what is certain about its effect. If that is unknown, the caller
// adds how to retry.
func (l *Session) Outcome(writes bool, err error) *failure.Error {
	e, ok := errors.AsType[*quorate.Error](err)
	if !ok {
		e = &quorate.Error{Code: quorate.CodeInternal, OutcomeUnknown: true, Message: err.Error()}
	}
	interrupted := l.Interrupt.Err() != nil
	switch {
	case writes && e.OutcomeUnknown:
		if interrupted {
			e = &quorate.Error{Code: e.Code, Message: "interrupted"}
		}
		f := failure.Unavailable(true, "%s", retry.Reason(e))
		f.Code = e.Code
		return f
	case !failure.IsTemporary(e.Code):
	case interrupted:
		return failure.New("interrupted")
	default:
		if f := l.Unserved(); f != nil {
			return f
		}
	}
	return failure.OfCall(e, writes)
}

// Unserved returns why no node has served a call, if the cause is the addresses or a missing cluster.
func (l *Session) Unserved() *failure.Error {
	if l.dialer.WasDeferred() {
		if f := l.Flags.AskUnfounded(l.Interrupt); f != nil {
			return f
		}
	}
	return l.dialer.Failure(l.Flags.program)
}
