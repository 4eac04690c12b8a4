package workload

import (
	"slices"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/sim/draw"
	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/lease"
)

const renewerTTL = 30 * time.Second

// renewer is a program that renews its session with plain LEASE.RENEW. It holds several locks, and mostly waits for one more.
// Its rival passes that lock on just before a renewal, so the cluster knows a newer grant than the program does.
type renewer struct {
	*feature.Actor
	session, rival lease.ID
	// held is the program's locks, oldest first.
	held []renewerLock
}

type renewerLock struct {
	Name  string
	Token uint64
}

// renewal is the answer to a renewal, and what the cluster had directly after it.
type renewal struct {
	Session        lease.ID
	Token          uint64
	Renewed, Lives bool
	Lost           []renewerLock
}

var renewalCheck = feature.NewCheck(feature.Check[renewal]{
	Name: "lock-renewal", Promise: 5, Rule: "a renewal succeeds exactly if its session lives and has lost no lock",
	Holds: func(e renewal) bool { return e.Renewed == (e.Lives && len(e.Lost) == 0) },
	Sound: renewal{Renewed: true, Lives: true}, Broken: renewal{Renewed: true, Lives: true, Lost: []renewerLock{{"a", 7}}},
})

var _ = feature.Register(feature.Feature{
	Name: "renewers", Class: feature.ClassWorkload, Lasting: true,
	Run: func(a *feature.Actor) {
		a.Parallel(2, func(a *feature.Actor) {
			for a.Think(time.Second) {
				if !a.Resting.Load() {
					(&renewer{Actor: a}).run()
				}
			}
		})
	},
})

// run uses a pair of sessions until one of them ends.
func (r *renewer) run() {
	for _, id := range []*lease.ID{&r.session, &r.rival} {
		var ok bool
		if *id, ok = repeat(r, lease.Open{TTL: renewerTTL}); !ok {
			return
		}
		defer quorate.Do(r.Ctx, r.Program().Client, lease.Close{Session: *id}) // or else it expires
	}
	awaited := string(r.NewID())
	for !r.Resting.Load() && r.round(awaited) {
	}
}

// round takes one more lock, and reports whether the sessions continue.
func (r *renewer) round(awaited string) bool {
	for _, id := range []lease.ID{r.rival, r.session} {
		if _, ok := repeat(r, lease.Acquire{Name: awaited, Session: id}); !ok {
			return false
		}
	}
	claim := draw.Pick(r.Random, lease.Acquire{}, lease.Acquire{Limit: 3}, lease.Acquire{Value: "leader"})
	claim.Name, claim.Session = string(r.NewID()), r.session
	token, ok := repeat(r, claim)
	if !ok || len(r.held) > 0 && !r.renew() { // once more with the previous token
		return false
	}
	r.held = append(r.held, renewerLock{claim.Name, token})
	if !r.Wait(draw.Between(r.Random, 3*time.Second, 8*time.Second)) {
		return false
	}
	if _, ok := repeat(r, lease.Release{Name: awaited, Session: r.rival}); !ok || !r.renew() {
		return false
	}
	released := []string{awaited}
	if len(r.held) > 2 {
		released, r.held = append(released, r.held[0].Name), r.held[1:]
	}
	for _, name := range released {
		if _, ok := repeat(r, lease.Release{Name: name, Session: r.session}); !ok {
			return false
		}
	}
	_, ok = repeat(r, lease.Renew{Session: r.rival})
	return ok
}

// renew renews the session with the newest token in held, checks the answer, and reports whether it was a success.
func (r *renewer) renew() bool {
	e := renewal{Session: r.session, Token: r.held[len(r.held)-1].Token}
	for ; r.Quit.Err() == nil; r.Wait(time.Second) {
		sent, restored := r.Now(), r.Restored.Load()
		_, err := quorate.Do(r.Quit, r.Program().Client, lease.Renew{Session: e.Session, Token: e.Token})
		if e.Renewed = err == nil; !e.Renewed && !hasEnded(err) {
			continue
		}
		// The answer can be judged unless a restore or the expiry has come between it and the queries.
		if r.inspect(&e) && r.Restored.Load() == restored && r.Now()-sent < renewerTTL/2 {
			r.Activate()
			renewalCheck.On(r.World, e)
		}
		return e.Renewed
	}
	return false
}

// inspect adds what the cluster has to the evidence, and reports whether it could.
func (r *renewer) inspect(e *renewal) bool {
	for _, l := range r.held {
		roster, err := quorate.Ask(r.Quit, r.Program().Client, lease.Holders{Name: l.Name})
		if err != nil {
			return false
		}
		if !slices.ContainsFunc(roster.Holders, func(h lease.Holder) bool { return h.Token == l.Token }) {
			e.Lost = append(e.Lost, l)
		}
	}
	_, err := quorate.Ask(r.Quit, r.Program().Client, lease.Remaining{Session: e.Session})
	e.Lives = err == nil
	return e.Lives || hasEnded(err)
}

// repeat sends a command until it succeeds. ok is false if its session or the workload has ended.
func repeat[R any](r *renewer, command quorate.Command[R]) (result R, ok bool) {
	for {
		result, err := quorate.Do(r.Quit, r.Program().Client, command)
		if err == nil || hasEnded(err) || !r.Wait(time.Second) {
			return result, err == nil
		}
	}
}

func hasEnded(err error) bool { return quorate.CodeOf(err) == lease.ErrEnded.Code }
