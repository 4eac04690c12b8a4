package lease_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/auth"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/lease"
	"github.com/quorate/quorate/quoratetest"
	"github.com/quorate/quorate/rows"
)

var (
	seats       = quorate.NewCounters[string]("seats")
	seatService = quorate.Define("test", lease.Service, seats, quorate.Write[changeSeats]("CHANGE", ""))
)

func mustUpdate(t *testing.T, db quorate.DB, fn func(tx *quorate.Tx) error) {
	t.Helper()
	if err := db.Update(t.Context(), fn); err != nil {
		t.Fatal(err)
	}
}

func keysOf[K, V any](t *testing.T, db quorate.DB, table quorate.Table[K, V]) (keys []K) {
	t.Helper()
	err := db.View(t.Context(), func(view *quorate.View) error {
		keys = slices.Collect(table.Keys(view))
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return keys
}

func holdSeat(id lease.ID, key string) func(*quorate.Tx) error {
	return func(tx *quorate.Tx) error {
		seats.Put(tx, key, 1)
		return lease.Attach(tx, id, seats.Table, key)
	}
}

// seatStep is one use of a seat, or a group of Steps.
type seatStep struct {
	Action, Key string
	Session     lease.ID
	Steps       []seatStep
}

var seatActions = []string{
	"attach", "attach", "attach", "detach", "add", "replace", "keep", "expire", "expire at once", "overwrite", "overwrite and expire",
	"delete", "delete by reference", "nested", "undone",
}

func drawSeatSteps(random *rand.Rand, open []lease.ID, most int) []seatStep {
	steps := make([]seatStep, random.IntN(most+1))
	for i := range steps {
		steps[i] = seatStep{
			Action: seatActions[random.IntN(len(seatActions))], Key: strconv.Itoa(random.IntN(3)), Session: open[random.IntN(len(open))],
		}
		if steps[i].Action == "nested" || steps[i].Action == "undone" {
			steps[i].Steps = drawSeatSteps(random, open, most-1)
		}
	}
	return steps
}

// changeSeats has the JSON of its steps, because arguments cannot be recursive.
type changeSeats struct{ Steps []byte }

func commandOf(steps ...seatStep) changeSeats {
	encoded, _ := json.Marshal(steps) // strings and numbers always have JSON
	return changeSeats{encoded}
}

func (c changeSeats) Apply(tx *quorate.Tx) (bool, error) {
	var steps []seatStep
	if err := json.Unmarshal(c.Steps, &steps); err != nil {
		return false, err
	}
	return true, takeSeatSteps(tx, steps)
}

func takeSeatSteps(tx *quorate.Tx, steps []seatStep) (err error) {
	for _, s := range steps {
		switch soon := tx.Now().Add(time.Second); s.Action {
		case "attach":
			err = errors.Join(err, lease.Attach(tx, s.Session, seats.Table, s.Key))
		case "detach":
			lease.Detach(tx, seats.Table, s.Key)
		case "add":
			seats.Add(tx, s.Key, 1)
		case "replace":
			seats.Replace(tx, s.Key, 1)
		case "keep":
			seats.PutWithExpiry(tx, s.Key, 1, time.Time{})
			seats.Put(tx, s.Key, 2)
		case "expire":
			seats.PutWithExpiry(tx, s.Key, 1, soon)
		case "expire at once":
			seats.PutWithExpiry(tx, s.Key, 1, tx.Now())
		case "overwrite":
			seats.Overwrite(tx, s.Key, 1)
		case "overwrite and expire":
			seats.OverwriteWithExpiry(tx, s.Key, 1, soon)
		case "delete":
			seats.Delete(tx, s.Key)
		case "delete by reference":
			seats.Ref(tx, s.Key).Delete(tx)
		case "nested":
			_, failed := quorate.DoIn(tx, commandOf(s.Steps...))
			err = errors.Join(err, failed)
		case "undone":
			_ = tx.Savepoint(func() error {
				err = errors.Join(err, takeSeatSteps(tx, s.Steps))
				return errors.New("undo")
			})
		}
	}
	return err
}

// seatModel ends each attachment at the moment at which its row ends.
type seatModel map[string]seat

type seat struct {
	exists, expires bool
	owner           lease.ID
}

// apply takes the steps of a command. attached has the keys that the commands around it have attached.
func (m seatModel) apply(steps []seatStep, attached []string) {
	for _, s := range steps {
		row := m[s.Key]
		switch s.Action {
		case "attach":
			row.owner, attached = s.Session, append(slices.Clip(attached), s.Key)
		case "detach":
			row.owner = 0
		case "add", "replace":
			row.exists = true
		case "keep", "expire":
			row.exists, row.expires = true, s.Action == "expire"
		case "overwrite", "overwrite and expire":
			if row.exists && !slices.Contains(attached, s.Key) {
				row.owner = 0
			}
			row.exists, row.expires = true, s.Action != "overwrite"
		case "delete", "delete by reference", "expire at once":
			row = seat{}
		case "nested":
			m.apply(s.Steps, attached)
			continue
		}
		m[s.Key] = row
	}
}

func TestAttach_MatchesAModel(t *testing.T) {
	random := seeds.Random(t)
	for range 20 {
		local := quoratetest.NewLocal(t, seatService)
		model, open := seatModel{}, []lease.ID{mustDo(t, local, lease.Open{TTL: time.Hour}), mustDo(t, local, lease.Open{TTL: time.Hour})}
		var history []any
		for range 40 {
			switch random.IntN(6) {
			case 0:
				history = append(history, "time passes")
				local.Advance(time.Second)
				maps.DeleteFunc(model, func(_ string, row seat) bool { return row.expires })
			case 1:
				history = append(history, fmt.Sprint("close ", open[0]))
				mustDo(t, local, lease.Close{Session: open[0]})
				maps.DeleteFunc(model, func(_ string, row seat) bool { return row.owner == open[0] })
				open = append(open[1:], mustDo(t, local, lease.Open{TTL: time.Hour}))
			default:
				steps, db := drawSeatSteps(random, open, 4), []quorate.DB{local, local.Follower()}[random.IntN(2)]
				history = append(history, steps)
				mustUpdate(t, db, func(tx *quorate.Tx) error { return takeSeatSteps(tx, steps) })
				model.apply(steps, nil)
			}
			mustUpdate(t, local, func(tx *quorate.Tx) error {
				for _, key := range []string{"0", "1", "2"} {
					got := seat{expires: !seats.Expiry(tx, key).IsZero()}
					_, got.exists = seats.Get(tx, key)
					if got.owner, _ = lease.Owner(tx, seats.Table, key); got != model[key] {
						return fmt.Errorf("seat %s is %+v, want %+v, after %v", key, got, model[key], history)
					}
				}
				return nil
			})
		}
	}
}

// Stored(v0.6.0): that release has deleted only the row, and left its attachment.
func TestAttach_EndsWithARowThatAnEarlierReleaseHasDeleted(t *testing.T) {
	db := quoratetest.NewLocal(t, seatService)
	id := mustDo(t, db, lease.Open{})
	mustUpdate(t, db, holdSeat(id, "7A"))
	mustUpdate(t, db, func(tx *quorate.Tx) error {
		state, _ := bridge.StateOf(tx)
		state.Delete(seats.Ref(tx, "7A"))
		return nil
	})
	mustUpdate(t, db, func(tx *quorate.Tx) error { seats.Put(tx, "7A", 2); return nil })
	mustDo(t, db, lease.Close{Session: id})
	if got := keysOf(t, db, seats.Table); len(got) != 1 {
		t.Error("the session has deleted the later row")
	}
}

func TestAttach_EndedRowsLeaveRoom(t *testing.T) {
	for name, expiry := range map[string]time.Duration{"deleted": 0, "expired": time.Second} {
		// On virtual time, a slow machine cannot exceed the time limit of the large command.
		synctest.Test(t, func(t *testing.T) {
			db := quoratetest.NewLocal(t, seatService)
			id := mustDo(t, db, lease.Open{})
			mustUpdate(t, db, func(tx *quorate.Tx) (err error) {
				for i := range lease.PartsMax {
					key := strconv.Itoa(i)
					if err = errors.Join(err, holdSeat(id, key)(tx)); expiry == 0 {
						seats.Delete(tx, key)
					} else {
						seats.PutWithExpiry(tx, key, 1, tx.Now().Add(expiry))
					}
				}
				return err
			})
			db.Advance(time.Second)
			if err := db.Update(t.Context(), holdSeat(id, "one more")); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
}

func TestAttach_EndsByARepair(t *testing.T) {
	db := quoratetest.NewLocal(t, seatService)
	id, editor := mustDo(t, db, lease.Open{}), rows.New(db, nil)
	for _, key := range []string{"changed", "deleted"} {
		mustUpdate(t, db, holdSeat(id, key))
		at := rows.Key{Table: "seats", Key: []byte(strconv.Quote(key))}
		var err error
		if key == "deleted" {
			_, err = editor.Delete(t.Context(), "", at)
		}
		_, putErr := editor.Put(t.Context(), "", at, rows.Change{Row: []byte("2")})
		if err = errors.Join(err, putErr); err != nil {
			t.Fatal(err)
		}
	}
	mustDo(t, db, lease.Close{Session: id})
	if got := keysOf(t, db, seats.Table); fmt.Sprint(got) != "[deleted]" {
		t.Errorf("the seats are %v", got)
	}
}

func TestAttach_EndsWithoutRightsForSessions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := quoratetest.NewCluster(t, seatService, 1).Leader().Node()
		id, users := mustDo(t, db, lease.Open{TTL: time.Hour}), auth.New(db, auth.Config{})
		mustUpdate(t, db, holdSeat(id, "7A"))
		if _, err := users.Command(t.Context(), "SETUSER", "clerk", "on", "nopass", "~table(seats)", "+@read", "+@write"); err != nil {
			t.Fatal(err)
		}
		if err := db.Update(auth.As(t.Context(), "clerk"), func(tx *quorate.Tx) error { seats.Overwrite(tx, "7A", 2); return nil }); err != nil {
			t.Fatal(err)
		}
		mustDo(t, db, lease.Close{Session: id})
		if got := keysOf(t, db, seats.Table); len(got) != 1 {
			t.Error("the session has deleted the later row")
		}
	})
}

// The node that overwrites a row must know of its attachment, although the table had none when that node last looked.
func TestAttach_EndsWhereverTheFirstAttachmentWasMade(t *testing.T) {
	for _, where := range []string{"on a follower", "under another leader", "during an Update"} {
		synctest.Test(t, func(t *testing.T) {
			c := quoratetest.NewCluster(t, seatService, 3)
			id, leader, seller := mustDo(t, c, lease.Open{TTL: time.Hour}), c.Leader(), c.Leader()
			mustUpdate(t, leader, func(tx *quorate.Tx) error { seats.Put(tx, "7A", 1); return nil })
			attach := commandOf(seatStep{Action: "attach", Key: "7A", Session: id})
			overwritten, attached := make(chan struct{}), make(chan struct{})
			meanwhile := func() {}
			switch where {
			case "on a follower":
				mustUpdate(t, c.Follower(), holdSeat(id, "7A"))
			case "under another leader":
				for moved := false; !moved || c.Leader() != leader; moved = moved || c.Leader() != leader {
					if moved {
						mustDo(t, c, attach)
					}
					c.Leader().Node().TransferLeadership(t.Context())
					time.Sleep(time.Second)
				}
			default:
				seller, meanwhile = c.Follower(), sync.OnceFunc(func() { close(overwritten); <-attached })
				go func() {
					defer close(attached)
					<-overwritten
					if _, err := quorate.Do(t.Context(), leader, attach); err != nil {
						t.Error(err)
					}
				}()
			}
			mustUpdate(t, seller, func(tx *quorate.Tx) error {
				seats.Overwrite(tx, "7A", 2)
				meanwhile()
				return nil
			})
			mustDo(t, c, lease.Close{Session: id})
			if got := keysOf(t, c, seats.Table); len(got) != 1 {
				t.Errorf("attached %s: the session has deleted the later row", where)
			}
		})
	}
}

func TestAttach_EndsAfterTheRowHasMoved(t *testing.T) {
	before, after := quorate.NewTable[string, bool]("before"), quorate.NewTable[string, bool]("after")
	move := quorate.Move(before, after, func(key string, row bool) (string, bool) { return key, row }, func(key string) (string, bool) { return key, true })
	for name, declaration := range map[string]quorate.Part{"Rename": quorate.Rename(before, after), "Move": move} {
		for _, lastRelease := range []quorate.Part{declaration, after} {
			synctest.Test(t, func(t *testing.T) {
				c := quoratetest.NewCluster(t, quorate.Define("test", lease.Service, before), 1)
				id := mustDo(t, c, lease.Open{TTL: time.Hour})
				mustUpdate(t, c, func(tx *quorate.Tx) (err error) {
					for _, key := range []string{"changed", "deleted", "expired", "overwritten"} {
						before.Put(tx, key, true)
						err = errors.Join(err, lease.Attach(tx, id, before, key))
					}
					before.PutWithExpiry(tx, "expired", true, tx.Now().Add(3*time.Second))
					return err
				})
				for _, part := range []quorate.Part{declaration, lastRelease} {
					c.Upgrade(c.Leader(), quorate.Define("test", lease.Service, part))
					c.WaitMigrated()
				}
				time.Sleep(3 * time.Second)
				mustUpdate(t, c, func(tx *quorate.Tx) error {
					after.Delete(tx, "deleted")
					after.Overwrite(tx, "overwritten", false)
					for _, key := range []string{"changed", "deleted", "expired"} {
						after.Put(tx, key, false)
					}
					return nil
				})
				mustDo(t, c, lease.Close{Session: id})
				if got := keysOf(t, c, after); fmt.Sprint(got) != "[deleted expired overwritten]" {
					t.Errorf("after a %s, the table has %v", name, got)
				}
			})
		}
	}
}
