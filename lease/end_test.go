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
	"github.com/quorate/quorate/lease"
	"github.com/quorate/quorate/quoratetest"
)

// endings has what the function of OnEnd has seen.
var endings = quorate.NewTable[lease.ID, string]("endings")

func recordEnding(tx *quorate.Tx, ending lease.Ending) error {
	_, attached := workers.Get(tx, int64(ending.Session))
	roster, err := lease.Holders{Name: fmt.Sprint(ending.Session)}.Read(&tx.View)
	before, _ := endings.Get(tx, ending.Session)
	endings.Put(tx, ending.Session, before+fmt.Sprint("expired ", ending.Expired, ", row ", attached, ", holders ", len(roster.Holders)))
	return err
}

func serviceWith(fn func(*quorate.Tx, lease.Ending) error) *quorate.Service {
	return quorate.Define("test", service, endings, lease.OnEnd("record", fn))
}

// openWithParts opens a session with a row and a lock, which both have its id as their key.
func openWithParts(t *testing.T, c *quoratetest.Cluster, holdMin time.Duration) (id lease.ID) {
	t.Helper()
	err := c.Update(t.Context(), func(tx *quorate.Tx) error {
		id, _ = lease.Open{TTL: 2 * time.Second}.Apply(tx)
		workers.Put(tx, int64(id), fmt.Sprint(id))
		_, err := lease.Acquire{Name: fmt.Sprint(id), Session: id, Limit: 1, HoldMin: holdMin}.Apply(tx)
		return errors.Join(err, lease.Attach(tx, id, workers, int64(id)))
	})
	if err != nil {
		t.Fatal(err)
	}
	return id
}

func allEndings(t *testing.T, c *quoratetest.Cluster) map[lease.ID]string {
	t.Helper()
	all := make(map[lease.ID]string)
	err := c.View(t.Context(), func(view *quorate.View) error {
		for id, text := range endings.Range(view) {
			all[id] = text
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func TestOnEnd_RunsOnceForEachSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := quoratetest.NewCluster(t, serviceWith(recordEnding), 3)
		want := make(map[lease.ID]string)
		for i := range 40 {
			id := openWithParts(t, c, time.Duration(i%3)*5*time.Second)
			if want[id] = fmt.Sprint("expired ", i%2 == 0, ", row true, holders 1"); i%2 == 1 {
				mustDo(t, c, lease.Close{Session: id})
				mustDo(t, c, lease.Close{Session: id})
			}
		}
		c.Kill(c.Leader())
		time.Sleep(30 * time.Second)
		if got := allEndings(t, c); fmt.Sprint(got) != fmt.Sprint(want) || len(listClaims(t, t.Context(), c, "")) > 0 {
			t.Errorf("got %v, want %v and no claims", got, want)
		}
	})
}

func TestOnEnd_MistakeDelaysOnlyItsSession(t *testing.T) {
	mistakes := map[string]func(*quorate.Tx) error{
		"error": func(*quorate.Tx) error { return errors.New("a mistake") },
		"panic": func(*quorate.Tx) error { panic("a mistake") },
		"recovered failure": func(tx *quorate.Tx) error {
			defer func() { _ = recover() }()
			endings.Put(tx, 0, strings.Repeat("x", quorate.RowBytesMax+1))
			return nil
		},
		"slow": func(*quorate.Tx) error {
			time.Sleep(3 * time.Second)
			return nil
		},
	}
	for name, mistake := range mistakes {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var faulty atomic.Uint64
				c := quoratetest.NewCluster(t, serviceWith(func(tx *quorate.Tx, ending lease.Ending) error {
					if err := recordEnding(tx, ending); err != nil || uint64(ending.Session) != faulty.Load() {
						return err
					}
					return mistake(tx)
				}), 1)
				id := openWithParts(t, c, 0)
				faulty.Store(uint64(id))
				if _, err := quorate.Do(t.Context(), c, lease.Close{Session: id}); err == nil {
					t.Error("Close has succeeded")
				}
				for range 3 {
					openWithParts(t, c, 0)
				}
				for i := 0; i < 200 && len(allEndings(t, c)) < 3; i++ { // each slow run is followed by a pause of a minute
					time.Sleep(20 * time.Second)
				}
				jobs := fmt.Sprint(c.Leader().Node().Status(t.Context()).Jobs)
				if got, left := allEndings(t, c), listClaims(t, t.Context(), c, ""); len(got) != 3 || got[id] != "" || len(left) != 1 || !strings.Contains(jobs, "trigger lease.") {
					t.Errorf("the endings are %v, the claims %v, and the jobs %s", got, left, jobs)
				}
				faulty.Store(0)
				time.Sleep(70 * time.Second)
				if got := allEndings(t, c)[id]; got != "expired true, row true, holders 1" {
					t.Errorf("after the correction: got %q", got)
				}
			})
		})
	}
}

func TestOnEnd_ManyFailuresDelayNoOtherSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var sound atomic.Uint64
		c := quoratetest.NewCluster(t, serviceWith(func(tx *quorate.Tx, ending lease.Ending) error {
			if uint64(ending.Session) != sound.Load() {
				return errors.New("a mistake")
			}
			return recordEnding(tx, ending)
		}), 1)
		err := c.Update(t.Context(), func(tx *quorate.Tx) (err error) {
			for i := 0; i < 1100 && err == nil; i++ {
				_, err = lease.Open{TTL: time.Second}.Apply(tx)
			}
			return err
		})
		time.Sleep(5 * time.Second)
		id := openWithParts(t, c, 0)
		sound.Store(uint64(id))
		time.Sleep(3 * time.Second)
		if got := allEndings(t, c); err != nil || got[id] == "" {
			t.Errorf("the endings are %v, %v", got, err)
		}
	})
}

// Operations of the library reuse their handles, unless code of the user can keep one.
func TestOnEnd_KeptTxHasNoEffect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var kept []*quorate.Tx
		c := quoratetest.NewCluster(t, serviceWith(func(tx *quorate.Tx, _ lease.Ending) error {
			kept = append(kept, tx)
			return nil
		}), 1)
		mustDo(t, c, lease.Close{Session: mustDo(t, c, lease.Open{})})
		mustDo(t, c, lease.Close{Session: mustDo(t, c, lease.Open{})})
		if len(kept) != 2 || kept[0] == kept[1] {
			t.Fatalf("two calls had the handles %p", kept)
		}
		endings.Put(kept[1], 1, "late")
		if got := allEndings(t, c); len(got) > 0 {
			t.Errorf("got %v", got)
		}
	})
}

func TestOnEnd_MistakesInDefine(t *testing.T) {
	once := lease.OnEnd("a", recordEnding)
	quorate.Define("twice", quorate.Define("part", once, lease.Service), once)
	for want, parts := range map[string][]quorate.Part{
		"needs the operation LEASE.CLOSE": {once},
		"rename one":                      {lease.Service, once, lease.OnEnd("a", recordEnding)},
	} {
		func() {
			defer func() {
				if got := fmt.Sprint(recover()); !strings.Contains(got, want) {
					t.Errorf("got %s, want %s", got, want)
				}
			}()
			quorate.Define("test", parts...)
		}()
	}
}
