package quoratetest_test

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/quoratetest"
	"github.com/quorate/quorate/values"
)

// lockedError is found by errors.Is as fs.ErrPermission only through its method.
type lockedError struct{ holder string }

func (e *lockedError) Error() string        { return "locked by " + e.holder }
func (e *lockedError) Is(target error) bool { return target == fs.ErrPermission }

var errBusy = errors.New("busy")

func locked() error {
	err := quorate.Errorf("locked", "%w: %w", errBusy, &lockedError{"ann"})
	err.Value = values.Bytes("ann")
	return err
}

type (
	lock     struct{}
	readLock struct{}
)

func (lock) Apply(*quorate.Tx) (bool, error)      { return false, locked() }
func (readLock) Read(*quorate.View) (bool, error) { return false, locked() }

var (
	numbers = quorate.NewCounters[string]("numbers")
	doors   = quorate.Define("doors", numbers, quorate.Write[lock]("LOCK", ""), quorate.Read[readLock]("READLOCK", ""))
)

// onEachFollower runs a test on a real follower, and on the follower of a Local.
func onEachFollower(t *testing.T, test func(t *testing.T, db quorate.DB)) {
	for name, open := range map[string]func(t *testing.T) quorate.DB{
		"Local":   func(t *testing.T) quorate.DB { return quoratetest.NewLocal(t, doors).Follower() },
		"Cluster": func(t *testing.T) quorate.DB { return quoratetest.NewCluster(t, doors, 3).Follower() },
	} {
		t.Run(name, func(t *testing.T) { inBubble(t, func(t *testing.T) { test(t, open(t)) }) })
	}
}

func errorOf[T any](_ T, err error) error { return err }

func TestFollower_Errors(t *testing.T) {
	onEachFollower(t, func(t *testing.T, db quorate.DB) {
		ctx, fail := t.Context(), func(*quorate.Tx) (bool, error) { return false, locked() }
		for name, c := range map[string]struct {
			err       error
			keepsType bool
		}{
			"Do":                       {errorOf(quorate.Do(ctx, db, lock{})), false},
			"UpdateOnce":               {errorOf(quorate.UpdateOnce(ctx, db, "id", fail)), false},
			"UpdateOnce without an id": {errorOf(quorate.UpdateOnce(ctx, db, "", fail)), true},
			"Update":                   {db.Update(ctx, func(*quorate.Tx) error { return locked() }), true},
			"Ask":                      {errorOf(quorate.Ask(ctx, db, readLock{})), true},
		} {
			if _, as := errors.AsType[*lockedError](c.err); as != c.keepsType || errors.Is(c.err, fs.ErrPermission) != c.keepsType {
				t.Errorf("%s: errors.As says %v, and the method Is %v", name, as, errors.Is(c.err, fs.ErrPermission))
			}
			if e, _ := errors.AsType[*quorate.Error](c.err); e.Code != "locked" || e.Value.String() != values.Bytes("ann").String() || !errors.Is(e, errBusy) {
				t.Errorf("%s: %#v", name, e)
			}
		}
	})
}

func TestFollower_ConcurrentFunctions(t *testing.T) {
	onEachFollower(t, func(t *testing.T, db quorate.DB) {
		const callers = 4
		var group sync.WaitGroup
		tickets := make([]int64, 2*callers)
		for i := range tickets {
			group.Go(func() {
				var err error
				tickets[i], err = quorate.UpdateOnce(t.Context(), db, quorate.CallID(fmt.Sprint(i/2)), func(tx *quorate.Tx) (int64, error) {
					defer time.Sleep(time.Millisecond)
					return numbers.Add(tx, "ticket", 1), nil
				})
				if err != nil {
					t.Error(err)
				}
			})
		}
		group.Wait()
		if slices.Sort(tickets); !slices.Equal(tickets, []int64{1, 1, 2, 2, 3, 3, 4, 4}) {
			t.Errorf("two calls under each id got the tickets %d", tickets)
		}
	})
}

func TestFollower_Revision_IsNotUnique(t *testing.T) {
	onEachFollower(t, func(t *testing.T, db quorate.DB) {
		var group sync.WaitGroup
		var revisions [2]uint64
		for i := range revisions {
			group.Go(func() {
				if err := db.Update(t.Context(), func(tx *quorate.Tx) error {
					defer time.Sleep(100 * time.Millisecond)
					revisions[i] = tx.Revision()
					numbers.Add(tx, fmt.Sprint(i), 1)
					return nil
				}); err != nil {
					t.Error(err)
				}
			})
		}
		group.Wait()
		if revisions[0] != revisions[1] {
			t.Errorf("the revisions are %d", revisions)
		}
	})
}

func TestFollower_Mistakes(t *testing.T) {
	onEachFollower(t, func(t *testing.T, db quorate.DB) {
		err := db.Update(t.Context(), func(*quorate.Tx) error { return errorOf(quorate.Do(t.Context(), db, lock{})) })
		if quorate.CodeOf(err) != quorate.CodeInvalid {
			t.Errorf("a write inside the function returned %v", err)
		}
		defer func() {
			if p := recover(); p != errBusy {
				t.Errorf("the caller has recovered %v", p)
			}
		}()
		_ = db.Update(t.Context(), func(*quorate.Tx) error { panic(errBusy) })
	})
}

func TestLocal_Follower_RepeatsAFunctionThatWrites(t *testing.T) {
	old := quorate.NewTable[string, int]("versioned")
	quorate.Define("doors", old) // or the services of other tests that list no tables would have it
	versioned := quorate.Migrate(old, func(_ string, n int) string { return fmt.Sprint(n) })
	db := quoratetest.NewLocal(t, quorate.Define("doors", numbers, versioned)).Follower()
	for _, want := range []string{"[1 1]", "[2 2]"} {
		var seen []int64
		err := db.Update(t.Context(), func(tx *quorate.Tx) error {
			versioned.Put(tx, "k", "v")
			seen = append(seen, numbers.Add(tx, "n", 1))
			return nil
		})
		if fmt.Sprint(seen) != want || err != nil {
			t.Errorf("the runs have seen %d, want %s: %v", seen, want, err)
		}
	}
}

// logged is a test that keeps its log.
type logged struct {
	testing.TB
	lines []string
}

func (l *logged) Logf(format string, args ...any) {
	l.lines = append(l.lines, fmt.Sprintf(format, args...))
}

func TestLocal_LogsAnErrorTypeThatStaysOnTheLeader(t *testing.T) {
	for name, call := range map[string]func(db quorate.DB) error{
		"LOCK": func(db quorate.DB) error { return errorOf(quorate.Do(t.Context(), db, lock{})) },
		"Update": func(db quorate.DB) error {
			return errorOf(quorate.UpdateOnce(t.Context(), db, "id", func(*quorate.Tx) (bool, error) { return false, locked() }))
		},
	} {
		log := &logged{TB: t}
		db := quoratetest.NewLocal(log, doors)
		_, _ = quorate.Ask(t.Context(), db, readLock{})
		_ = db.Update(t.Context(), func(*quorate.Tx) error { return locked() })
		if _, found := errors.AsType[*lockedError](call(db)); !found {
			t.Errorf("%s: errors.As does not find the type", name)
		}
		_ = call(db)
		if len(log.lines) != 1 || !strings.Contains(log.lines[0], "operation="+name+" type=*quoratetest_test.lockedError") {
			t.Errorf("%s: the log is %q", name, log.lines)
		}
	}
}
