package lease_test

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/lease"
	"github.com/quorate/quorate/quoratetest"
)

// fragile is a row whose codec panics or fails while its kind is from 1 to brokenKinds.
type fragile struct{ kind int }

var brokenKinds atomic.Int64

func (f fragile) MarshalText() ([]byte, error) { return fmt.Append(nil, f.kind), nil }

func (f *fragile) UnmarshalText(text []byte) error {
	switch f.kind = int(text[0] - '0'); {
	case !f.isBroken():
		return nil
	case f.kind == 1:
		panic("a mistake")
	}
	return errors.New("a mistake")
}

func (f fragile) isBroken() bool { return f.kind > 0 && int64(f.kind) <= brokenKinds.Load() }

// The index makes a deletion decode the row.
var (
	fragiles       = quorate.NewTable[int, fragile]("fragiles")
	fragileService = quorate.Define("test", lease.Service, quorate.NewIndex(fragiles, "kind", func(_ int, f fragile) (int, bool) { return f.kind, true }))
)

// abandon opens a session with the lock of a number, a sound row under 2*number, and then the given row.
func abandon(tx *quorate.Tx, number int, ttl time.Duration, row fragile) error {
	id, _ := lease.Open{TTL: ttl}.Apply(tx)
	_, err := lease.Acquire{Name: fmt.Sprint(number), Session: id, Limit: 1}.Apply(tx)
	for i, row := range []fragile{{}, row} {
		fragiles.Put(tx, 2*number+i, row)
		err = errors.Join(err, lease.Attach(tx, id, fragiles, 2*number+i))
	}
	return err
}

func TestSession_RowThatCannotBeDeleted_DelaysOnlyItsSession(t *testing.T) {
	random := seeds.Random(t)
	synctest.Test(t, func(t *testing.T) {
		db := quoratetest.NewCluster(t, fragileService, 1).Leader()
		rows := make([]fragile, 60)
		for i := range rows {
			rows[i] = fragile{random.IntN(3)}
			ttl := time.Duration(2+random.IntN(3)) * time.Second
			if err := db.Update(t.Context(), func(tx *quorate.Tx) error { return abandon(tx, i, ttl, rows[i]) }); err != nil {
				t.Fatal(err)
			}
		}
		for _, broken := range []int64{2, 1, 0} {
			brokenKinds.Store(broken)
			time.Sleep(6 * time.Second)
			for i, row := range rows {
				var kept bool
				err := db.View(t.Context(), func(view *quorate.View) error {
					_, kept = fragiles.Get(view, 2*i)
					return nil
				})
				if held := len(holders(t, db, fmt.Sprint(i))) > 0; err != nil || held != row.isBroken() || kept != held {
					t.Errorf("kind %d, with %d broken: the lock is held: %v; the sound row is kept: %v, %v", row.kind, broken, held, kept, err)
				}
			}
			jobs := fmt.Sprint(db.Node().Status(t.Context()).Jobs)
			if strings.Contains(jobs, "lease.expire_overdue") != (broken > 0) {
				t.Errorf("with %d broken kinds, the jobs are %s", broken, jobs)
			}
		}
	})
}
