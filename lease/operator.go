package lease

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
)

// State says what a claim does.
type State string

// States of a claim.
const (
	StateHeld   State = "held"
	StateQueued State = "queued"
	// StateKept is a claim that was released, and keeps the lock taken until its Acquire.HoldMin has passed.
	StateKept State = "kept"
)

// Claim describes a holder of a lock, or a place in its queue. Its caller has supplied Host and Process.
type Claim struct {
	Name    string
	State   State
	Host    string
	Process int
	User    string
	// Age is the time since the grant, or for a queued claim the time in the queue. It is 0 if it is not known.
	Age     time.Duration
	Session ID
	Claim   uint64
	Token   uint64
	Value   string
}

func describeClaim(view *quorate.View, key claimKey, c claim) Claim {
	described := Claim{
		Name: key.Name, State: StateHeld, Host: c.Host, Process: c.Process, User: c.Owner.user(),
		Session: key.Session, Claim: key.Number, Token: c.Token, Value: c.Value,
	}
	if c.Token == 0 {
		described.State = StateQueued
	} else if c.Released {
		described.State = StateKept
	}
	if !c.Since.IsZero() {
		described.Age = max(view.Now().Sub(c.Since), 0).Round(time.Millisecond)
	}
	return described
}

// Locks returns the next claims on the locks with a prefix, by name. The holders of a lock come first, and then its
// queue in order. It omits the locks that the user may not use.
type Locks struct {
	Prefix string `doc:"only locks whose name has this prefix" default:""`
	After  string `doc:"the value of next from the previous page" default:""`
}

// ClaimPage is the result of Locks. If More is true, the next page begins after Next.
type ClaimPage struct {
	Claims []Claim
	Next   string
	More   bool
}

// Read implements quorate.Query.
func (l Locks) Read(view *quorate.View) (page ClaimPage, err error) {
	after, err := parseCursor(l.After)
	if err != nil {
		return page, err
	}
	user, read := bridge.Handle(view).At().User, 0
	for place, key := range queue.Range(view, quorate.From(queueKey{Name: l.Prefix}), quorate.After(after)) {
		if !strings.HasPrefix(place.Name, l.Prefix) {
			break
		}
		if !user.MayUseLock(place.Name) {
			continue
		}
		if read++; read > pageEntries {
			page.More = true
			break
		}
		c, _ := claims.Get(view, key)
		page.Claims = append(page.Claims, describeClaim(view, key, c))
		page.Next = fmt.Sprintf("%t:%d:%s", place.Queued, place.Ticket, place.Name)
	}
	return page, nil
}

// parseCursor returns the place that ClaimPage.Next names.
func parseCursor(cursor string) (queueKey, error) {
	if cursor == "" {
		return queueKey{}, nil
	}
	queued, rest, _ := strings.Cut(cursor, ":")
	number, name, _ := strings.Cut(rest, ":")
	ticket, err := strconv.ParseUint(number, 10, 64)
	if err != nil || queued != "true" && queued != "false" {
		return queueKey{}, quorate.Errorf(quorate.CodeInvalid, "after is %.64q, not the value of next from a previous page", cursor)
	}
	return queueKey{name, queued == "true", ticket}, nil
}

// Break takes a lock away from its holders, passes it to the next claims, and returns the former holders. It ignores
// Acquire.HoldMin, and fails with CodeNotFound if there is no such holder. The caller also needs the right for LEASE.RELEASE.
//
// A former holder keeps working until its next renewal: only fencing tokens protect a resource meanwhile.
type Break struct {
	Name  string `doc:"name of the lock"`
	Token uint64 `doc:"only the holder with this token, so that a newer holder is safe; 0 means all holders" default:"0"`
}

// Validate implements quorate.Validator.
func (b Break) Validate() error { return checkSizes(b.Name, "") }

// Apply implements quorate.Command.
func (b Break) Apply(tx *quorate.Tx) (broken []Claim, err error) {
	if err := bridge.Refusal(tx, b.Validate()); err != nil {
		return nil, err
	}
	bridge.Handle(&tx.View).BeginSpan()
	defer bridge.Handle(&tx.View).EndSpan()
	bridge.Handle(&tx.View).CheckOperation("LEASE.RELEASE", true)
	if err := checkLock(&tx.View, b.Name); err != nil {
		return nil, err
	}
	var keys []claimKey // first, because each removal grants the lock to another claim
	for key, c := range holdersOf(tx, b.Name) {
		if b.Token != 0 && b.Token != c.Token {
			continue
		}
		if err := checkOwner(&tx.View, key.Session, c.Owner); err != nil {
			return nil, err
		}
		keys = append(keys, key)
	}
	switch {
	case len(keys) == 0 && b.Token != 0:
		return nil, quorate.Errorf(quorate.CodeNotFound, "token %d does not hold the lock %.64q", b.Token, b.Name)
	case len(keys) == 0:
		return nil, quorate.Errorf(quorate.CodeNotFound, "the lock %.64q has no holder", b.Name)
	}
	for _, key := range keys {
		c, _ := claims.Get(tx, key)
		broken = append(broken, describeClaim(&tx.View, key, c))
		audit(tx, eventForced, "break %s", describeHold(key, c))
		remove(tx, key, c)
		noteBreak(tx, key)
	}
	return broken, nil
}

// noteBreak makes sure that the owner of a claim learns of a Break.
func noteBreak(tx *quorate.Tx, key claimKey) {
	s, lives := sessions.Get(tx, key.Session)
	switch {
	case !lives:
	case s.isPlaceholder():
		sessions.Delete(tx, key.Session)
		deadlines.Delete(tx, deadlineKey{s.Deadline, key.Session})
	default:
		s.Broken = true
		sessions.Put(tx, key.Session, s)
	}
}
