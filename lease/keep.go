package lease

import (
	"context"
	"errors"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/backoff"
	"github.com/quorate/quorate/internal/core"
)

const (
	// renewalsPerTTL is how often a session is renewed within its TTL.
	renewalsPerTTL = 3
	// marginShare is the part of the TTL by which holds end early: for the drift of clocks, and for holders to stop.
	marginShare = 20
	// attemptMin and attemptMax bound the time for one renewal.
	attemptMin, attemptMax = time.Second, 5 * time.Second
	// retryPause is the pause after a call that the cluster could not serve.
	retryPause = 100 * time.Millisecond
	// cleanupMax is how long Close and Release try although their context has ended. It outlasts an election.
	cleanupMax = 5 * time.Second
)

// ErrLapsed is the cause with which the context of a Hold ends if the session could not be renewed in time.
var ErrLapsed = errors.New("the session was not renewed in time and may have expired")

// ErrRevoked is the cause with which the context of a Hold ends if the cluster no longer has its claim.
var ErrRevoked = errors.New("the lock was broken, released by another caller, or lost in a restore")

// Session is a session that this process keeps alive. It is safe for concurrent use, and must be closed.
type Session struct {
	id  ID
	on  quorate.Executor
	ttl time.Duration
	// host is the name of this machine, or "".
	host string
	// ctx ends with the session. It has the values of the context of Keep, and is the parent of all holds.
	ctx     context.Context
	cancel  context.CancelCauseFunc
	running sync.WaitGroup // the renewals, and each release

	// mu guards the fields below.
	mu sync.Mutex
	// validUntil is when the holds end, unless a renewal succeeds. lapse fires then.
	validUntil time.Time
	lapse      *time.Timer
	// renewed is closed and replaced after each renewal.
	renewed chan struct{}
	// claims has the numbers of the claims, from before their Acquire until their release. holds has those that are granted.
	claims map[uint64]struct{}
	holds  map[*Hold]struct{}
	// lastClaim is the highest number of a claim, and token is the newest one that was granted.
	lastClaim, token uint64
}

// Keep opens a session, and renews it until Close. A ttl of 0 is 10 s. ctx limits only the call that opens the
// session, but its values, such as the caller, apply to all calls of the session.
//
// The session keeps trying through an outage of any length. It ends when the cluster reports that it has expired,
// or at the first renewal after its Executor was closed.
func Keep(ctx context.Context, on quorate.Executor, ttl time.Duration) (*Session, error) {
	if ttl == 0 {
		ttl = 10 * time.Second
	}
	sent := time.Now()
	id, err := quorate.Do(ctx, on, Open{TTL: ttl})
	if err != nil {
		return nil, err
	}
	s := &Session{id: id, on: on, ttl: ttl, renewed: make(chan struct{}), claims: make(map[uint64]struct{}), holds: make(map[*Hold]struct{})}
	if host, err := os.Hostname(); err == nil && len(host) <= HostBytesMax {
		s.host = host
	}
	s.ctx, s.cancel = context.WithCancelCause(context.WithoutCancel(ctx))
	s.lapse = time.AfterFunc(ttl, s.endLapsedHolds)
	s.noteRenewal(sent)
	s.running.Go(func() { s.renewUntilEnd(sent) })
	return s, nil
}

// ID returns the id of the session, for Attach.
func (s *Session) ID() ID { return s.id }

// Done returns a channel that is closed once the session is known to have ended.
func (s *Session) Done() <-chan struct{} { return s.ctx.Done() }

// Err returns nil until Done is closed. Then it returns ErrEnded, or the error with which a renewal was refused,
// such as quorate.ErrClosed.
func (s *Session) Err() error { return context.Cause(s.ctx) }

// Close ends the contexts of all holds, and then the session, which releases its locks and deletes its rows. After an error
// the session expires instead.
//
// Close tries for 5 s even if ctx has ended, so it can be deferred under a context that a signal cancels. A deadline that has not
// passed yet shortens that time, to no less than a second.
func (s *Session) Close(ctx context.Context) error {
	s.mu.Lock() // no release starts from now on
	s.cancel(ErrEnded)
	s.mu.Unlock()
	s.running.Wait()
	call, cancel := context.WithTimeout(context.WithoutCancel(s.ctx), cleanupTime(ctx))
	defer cancel()
	_, err := quorate.Do(call, s.on, Close{s.id})
	return err
}

// cleanupTime returns how long a cleanup may take, whatever happens to its context. The end of that context is often the reason
// for the cleanup. So is its approach: a call that waits gives up shortly before the deadline.
func cleanupTime(ctx context.Context) time.Duration {
	if deadline, ok := ctx.Deadline(); ok && ctx.Err() == nil {
		return min(max(time.Until(deadline), attemptMin), cleanupMax)
	}
	return cleanupMax
}

// renewUntilEnd renews the session, whose last renewal was sent at a time.
func (s *Session) renewUntilEnd(sent time.Time) {
	defer s.lapse.Stop()
	interval := s.ttl / renewalsPerTTL
	for pause := interval - time.Since(sent); backoff.Sleep(s.ctx, pause); {
		sent = time.Now()
		switch err := s.renew(min(max(interval, attemptMin), attemptMax)); {
		case err == nil:
			s.noteRenewal(sent)
			pause = interval - time.Since(sent)
		case isTransient(err):
			pause = retryPause
		default:
			s.cancel(err)
		}
	}
}

// renew sends one Reconcile, and ends the holds that the cluster no longer has.
func (s *Session) renew(timeout time.Duration) error {
	command := s.inventory()
	ctx, cancel := context.WithTimeout(s.ctx, timeout)
	defer cancel()
	lost, err := quorate.Do(ctx, s.on, command)
	if len(lost) == 0 {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for h := range s.holds {
		if slices.Contains(lost, h.token) {
			h.cancel(ErrRevoked)
		}
	}
	return err
}

// inventory returns the Reconcile for what the session has now.
func (s *Session) inventory() Reconcile {
	s.mu.Lock()
	defer s.mu.Unlock()
	command := Reconcile{Session: s.id, Token: s.token, Through: s.lastClaim}
	for number := range s.claims {
		command.Claims = append(command.Claims, number)
	}
	for h := range s.holds {
		command.Held = append(command.Held, h.token)
	}
	return command
}

// noteRenewal takes the time at which a successful renewal was sent.
func (s *Session) noteRenewal(sent time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.validUntil = sent.Add(s.ttl - s.ttl/marginShare)
	s.lapse.Reset(time.Until(s.validUntil))
	close(s.renewed)
	s.renewed = make(chan struct{})
}

// isValid reports whether the session surely has not expired. s.mu must be held. The monotonic clock may stand still
// while the machine sleeps, so the wall clock counts too.
func (s *Session) isValid() bool {
	now := time.Now()
	return now.Before(s.validUntil) && now.Round(0).Before(s.validUntil.Round(0))
}

// endLapsedHolds ends the contexts of all holds, unless the session is valid.
func (s *Session) endLapsedHolds() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isValid() {
		return
	}
	for h := range s.holds {
		h.cancel(ErrLapsed)
	}
}

// isTransient reports whether the cluster may serve a call later that has failed with err.
func isTransient(err error) bool {
	if errors.Is(err, quorate.ErrClosed) {
		return false
	}
	switch quorate.CodeOf(err) {
	case quorate.CodeUnavailable, quorate.CodeOverloaded, quorate.CodeTooSlow, quorate.CodeInternal:
		return true
	}
	return quorate.OutcomeUnknown(err) || errors.Is(err, core.ErrMemberUnreached)
}
