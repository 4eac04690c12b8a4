package api_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/internal/types/index"
	"github.com/quorate/quorate/quoratetest"
)

const lookupConflict = `rows "1" and "2" of table "people" have the same key in the unique index "email": change or delete one`

// The message is what every release sends. TXN with each delivers no more than this either.
func TestIndexConflict_MatchesOnlyItsIndex(t *testing.T) {
	mustMatchOnlyEmail(t, `another row of table "people" has the same key in the unique index "email"`)
}

// Mixed(v0.7.0): that release sends the conflict of a lookup without the digest of the index's conflict.
func TestPreviousRelease_ConflictOfGet(t *testing.T) { mustMatchOnlyEmail(t, lookupConflict) }

func mustMatchOnlyEmail(t *testing.T, message string) {
	byText := func(_ int64, text string) (string, bool) { return text, true }
	rows := quorate.NewTable[int64, string]("people")
	email, other := quorate.NewUniqueIndex(rows, "email", byText), quorate.NewUniqueIndex(rows, "old.email", byText)
	sent := quorate.Errorf(quorate.CodeConflict, "%s", message)
	for _, err := range []error{
		sent,
		quorate.Errorf(quorate.CodeConflict, "then[0] JOIN: %s", sent.Message),
		fmt.Errorf("%w, so try another", sent),
		quorate.Errorf("taken", "%w", sent),
	} {
		if !errors.Is(err, email.Conflict()) || errors.Is(err, other.Conflict()) {
			t.Errorf("%v matches its index: %t, and another: %t", err, errors.Is(err, email.Conflict()), errors.Is(err, other.Conflict()))
		}
	}
	if err := quorate.Errorf("taken", "%s", sent.Message); errors.Is(err, email.Conflict()) {
		t.Errorf("%v matches under another code", err)
	}
	if errors.Is(quorate.Errorf(quorate.CodeConflict, "it is 7"), email.Conflict()) {
		t.Error("another conflict matches")
	}
}

func TestIndexConflict_OfGet(t *testing.T) {
	added := false // stands for an index that a later release adds
	rows := quorate.NewTable[int64, string]("people")
	email := quorate.NewUniqueIndex(rows, "email", func(_ int64, text string) (string, bool) { return text, added })
	var lookup error
	mustUpdate(t, quoratetest.NewLocal(t, quorate.Define("people", email)), func(tx *quorate.Tx) {
		rows.Put(tx, 1, "a")
		rows.Put(tx, 2, "a")
		added = true
		state, _ := bridge.StateOf(tx)
		state.Delete(index.ID{Table: "people", Name: "email"}.ReadyKey())
		lookup = tx.Savepoint(func() error { email.Get(tx, "a"); return nil })
	})
	if fmt.Sprint(lookup) != lookupConflict {
		t.Fatalf("got %v, want the released message", lookup)
	}
	for _, err := range []error{lookup, quorate.Errorf("taken", "%w, so try another", lookup)} {
		sent := core.Hooks.Flatten(err, core.CodeFailed)
		sent.Cause = nil // as on another node
		if !errors.Is(sent.Err(), email.Conflict()) {
			t.Errorf("%v does not match", err)
		}
	}
}

var (
	memberRows    = quorate.NewTable[int64, [2]string]("conflict.members")
	memberByEmail = quorate.NewUniqueIndex(memberRows, "conflict.email", func(_ int64, m [2]string) (string, bool) { return m[0], true })
	memberByLogin = quorate.NewUniqueIndex(memberRows, "conflict.login", func(_ int64, m [2]string) (string, bool) { return m[1], true })
)

type enroll struct {
	ID           int64
	Email, Login string
}

func (e enroll) Apply(tx *quorate.Tx) (bool, error) {
	memberRows.Put(tx, e.ID, [2]string{e.Email, e.Login})
	return true, nil
}

// tryEnroll returns what is taken.
type tryEnroll struct{ Member enroll }

func (e tryEnroll) Apply(tx *quorate.Tx) (string, error) {
	_, err := quorate.DoIn(tx, e.Member)
	return takenBy(err), nil
}

func takenBy(err error) (names string) {
	if errors.Is(err, memberByEmail.Conflict()) {
		names += "email"
	}
	if errors.Is(err, memberByLogin.Conflict()) {
		names += "login"
	}
	return names
}

func TestIndexConflict_InACommandAndInItsCaller(t *testing.T) {
	db := inmem.New(quorate.Define("members", memberByEmail, memberByLogin,
		quorate.Write[enroll]("ENROLL", ""), quorate.Write[tryEnroll]("TRY", "")))
	if _, err := quorate.Do(t.Context(), db, enroll{1, "ann@example.com", "ann"}); err != nil {
		t.Fatal(err)
	}
	for want, member := range map[string]enroll{"email": {2, "ann@example.com", "bob"}, "login": {2, "bob@example.com", "ann"}} {
		if got, err := quorate.Do(t.Context(), db, tryEnroll{member}); got != want || err != nil {
			t.Errorf("the command finds %q (%v), want %q", got, err, want)
		}
		for attempt := range 2 { // the second reply is cached
			if _, err := quorate.Do(t.Context(), db, member, quorate.Once(quorate.CallID(want))); takenBy(err) != want {
				t.Errorf("attempt %d finds %q in %v, want %q", attempt, takenBy(err), err, want)
			}
		}
	}
}
