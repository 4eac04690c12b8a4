package cli

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/internal/sys/dial"
)

// refusal is the error reply of a node.
type refusal struct {
	addr   string
	answer resp.Value
}

// Error returns the reply.
func (r *refusal) Error() string { return r.addr + " answered: " + r.answer.Text() }

// unsentError is the error of a command that did not leave this process.
type unsentError struct{ error }

// Unwrap returns the error.
func (e unsentError) Unwrap() error { return e.error }

// mayHaveArrived reports whether a command that ended with an error of dialer.ask may have had an effect.
func mayHaveArrived(err error) bool {
	if refused, ok := errors.AsType[*refusal](err); ok {
		return refused.answer.Prefix() == "UNKNOWN"
	}
	_, unsent := errors.AsType[unsentError](err)
	return !unsent
}

// question returns the command to send to a node that has this much time to answer.
type question func(left time.Duration) []byte

// ask sends a command to one address after another and returns the first answer that is no error.
// Each address gets an equal share of the time, and silent addresses come last.
func (r *clientFlags) ask(ctx context.Context, timeout time.Duration, command question) ([]byte, error) {
	answer, err := r.askValue(ctx, timeout, command)
	return []byte(answer.Text()), err
}

// askValue is ask for answers that are no text.
func (r *clientFlags) askValue(ctx context.Context, timeout time.Duration, command question) (resp.Value, error) {
	answer, _, err := r.askEach(ctx, timeout, command)
	return answer, err
}

// askEach is askValue that also reports whether any of the failed attempts may have had an effect.
func (r *clientFlags) askEach(ctx context.Context, timeout time.Duration, command question) (_ resp.Value, unknown bool, _ error) {
	d := newDialer(r, func() {})
	timed, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var last error
	refused := false // whether last is a refusal, which says more than other errors
	end, _ := timed.Deadline()
	for addrs := r.addrs; len(addrs) > 0; addrs = addrs[1:] {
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
			_, refused = errors.AsType[*refusal](err)
		}
	}
	if ctx.Err() != nil {
		return resp.Value{}, unknown, failed("interrupted")
	}
	if f := d.failure(r.program); f != nil && (!refused || f.exit != exitUnavailable) {
		return resp.Value{}, unknown, f
	}
	return resp.Value{}, unknown, last
}

// ask sends a command over a new connection, after greet unless that is nil.
func (d *dialer) ask(ctx context.Context, addr string, greet func(ctx context.Context, wire net.Conn, addr string) error, command []byte) (resp.Value, error) {
	wire, err := d.dial(ctx, addr)
	if err != nil {
		return resp.Value{}, unsentError{err}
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
			return resp.Value{}, unsentError{exchangeError(ctx, addr, err)}
		}
	}
	answer, _, err := exchange(wire, nil, command)
	switch {
	case err != nil:
		return resp.Value{}, exchangeError(ctx, addr, err)
	case answer.IsError():
		return resp.Value{}, &refusal{addr, answer}
	}
	return answer, nil
}

// exchangeError adds the address to an error that lacks it.
func exchangeError(ctx context.Context, addr string, err error) error {
	switch err.(type) {
	case *refusal, strangerError:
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
