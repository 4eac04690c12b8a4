package remote

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/internal/sys/dial"
)

// Refusal is the error reply of a node.
type Refusal struct {
	addr   string
	Answer resp.Value
}

// Error returns the reply.
func (r *Refusal) Error() string { return r.addr + " answered: " + r.Answer.Text() }

// UnsentError is the error of a command that did not leave this process.
type UnsentError struct{ error }

// Unwrap returns the error.
func (e UnsentError) Unwrap() error { return e.error }

// mayHaveArrived reports whether a command that ended with an error of dialer.ask may have had an effect.
func mayHaveArrived(err error) bool {
	if refused, ok := errors.AsType[*Refusal](err); ok {
		return refused.Answer.Prefix() == "UNKNOWN"
	}
	_, unsent := errors.AsType[UnsentError](err)
	return !unsent
}

// question returns the command to send to a node that has this much time to answer.
type question func(left time.Duration) []byte

// Ask sends a command to one address after another and returns the first answer that is no error.
// Each address gets an equal share of the time, and silent addresses come last.
func (r *Flags) Ask(ctx context.Context, timeout time.Duration, command question) ([]byte, error) {
	answer, err := r.AskValue(ctx, timeout, command)
	return []byte(answer.Text()), err
}

// AskValue is ask for answers that are no text.
func (r *Flags) AskValue(ctx context.Context, timeout time.Duration, command question) (resp.Value, error) {
	answer, _, err := r.AskEach(ctx, timeout, command)
	return answer, err
}

// AskEach is AskValue that also reports whether any of the failed attempts may have had an effect.
func (r *Flags) AskEach(ctx context.Context, timeout time.Duration, command question) (_ resp.Value, unknown bool, _ error) {
	d := NewDialer(r, func() {})
	timed, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var last error
	refused := false // whether last is a refusal, which says more than other errors
	end, _ := timed.Deadline()
	for addrs := r.Addrs; len(addrs) > 0; addrs = addrs[1:] {
		shares := time.Duration(len(addrs))
		addrs = r.nextAddrs(timed, addrs, time.Until(end)/shares, refused)
		if len(addrs) == 0 {
			break
		}
		r.skipSilentNodes(timed, addrs[0], time.Until(end)/shares)
		left := time.Until(end) / shares
		share, cancel := context.WithTimeout(dial.WithConnectTimeout(timed, left), left)
		answer, err := d.ask(share, addrs[0], r.identifyRESP, command(left))
		cancel()
		if err == nil {
			return answer, unknown, nil
		}
		unknown = unknown || mayHaveArrived(err)
		if !refused {
			last = err
			_, refused = errors.AsType[*Refusal](err)
		}
	}
	if ctx.Err() != nil {
		return resp.Value{}, unknown, failure.New("interrupted")
	}
	if f := d.Failure(r.program); f != nil && (!refused || f.Exit != failure.ExitUnavailable) {
		return resp.Value{}, unknown, f
	}
	return resp.Value{}, unknown, last
}

// ask sends a command over a new connection, after greet unless that is nil.
func (d *Dialer) ask(ctx context.Context, addr string, greet func(ctx context.Context, wire net.Conn, addr string) error, command []byte) (resp.Value, error) {
	wire, err := d.Dial(ctx, addr)
	if err != nil {
		return resp.Value{}, UnsentError{err}
	}
	defer wire.Close()
	defer context.AfterFunc(ctx, func() { _ = wire.Close() })()
	defer func() {
		if errors.Is(ctx.Err(), context.DeadlineExceeded) {
			d.network.Avoid(addr, wire)
		}
	}()
	if greet != nil {
		if err := greet(ctx, wire, addr); err != nil {
			return resp.Value{}, UnsentError{exchangeError(ctx, addr, err)}
		}
	}
	answer, _, err := exchange(wire, nil, command)
	switch {
	case err != nil:
		return resp.Value{}, exchangeError(ctx, addr, err)
	case answer.IsError():
		return resp.Value{}, &Refusal{addr, answer}
	}
	return answer, nil
}

// exchangeError adds the address to an error that lacks it.
func exchangeError(ctx context.Context, addr string, err error) error {
	switch err.(type) {
	case *Refusal, strangerError:
		return err
	}
	if ctx.Err() != nil {
		return fmt.Errorf("%s did not answer in time", addr)
	}
	return fmt.Errorf("ask %s: %w", addr, err)
}

// exchange sends AUTH, if there is one in login, and a command. It returns the reply to the command if loggedIn is true, and
// otherwise the refusal of the login.
func exchange(wire net.Conn, login, command []byte) (answer resp.Value, loggedIn bool, err error) {
	if _, err := wire.Write(slices.Concat(login, command)); err != nil {
		return answer, false, err
	}
	replies := resp.NewReplyReader(wire, resp.DefaultReplyLimits())
	if len(login) > 0 {
		if answer, err = replies.Read(); err != nil || answer.IsError() {
			return answer, false, err
		}
	}
	answer, err = replies.Read()
	return answer, true, err
}
