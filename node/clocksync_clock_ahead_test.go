package node_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/sys/platform"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/values"
)

// misleadClocks sets all wall clocks ahead for one write, and corrects them.
func (w *watched) misleadClocks(by time.Duration) {
	w.allClocks.Store(int64(by))
	time.Sleep(2 * time.Second)
	w.update(func(tx *quorate.Tx) { oldTags.Put(tx, "written", "at the wrong time") })
	w.allClocks.Store(0)
	time.Sleep(3 * time.Second)
}

// checkDatesOfKeys checks that a key gets the date that its call names, through each node and in exported rows.
func (w *watched) checkDatesOfKeys() {
	t, until := w.t, time.Now().Add(time.Hour).UnixMilli()
	if _, err := quorate.Do(t.Context(), w.nodes[1], kv.Put{Key: "session", Value: values.Int(1), Until: &until}); err != nil {
		t.Fatal(err)
	}
	if later, err := quorate.Do(t.Context(), w.nodes[2], kv.Expire{Key: "session", Until: new(until + 1000), GT: new(true)}); !later || err != nil {
		t.Fatalf("a later expiry: %v, %v", later, err)
	}
	until += 1000
	for i, n := range w.nodes {
		life, err := quorate.Ask(t.Context(), n, kv.TTL{Key: "session"})
		if err != nil || *life.Until != until || (time.Duration(*life.TTL)*time.Millisecond-time.Hour).Abs() > 2*time.Second {
			t.Fatalf("node %d reports %s, %v; want the date %d", i, asJSON(life), err, until)
		}
	}
	var stored, lines bytes.Buffer
	if err := w.nodes[1].Backup(t.Context(), &stored); err != nil {
		t.Fatal(err)
	}
	err := node.ExportRows(w.service, platform.With(node.Config{Dir: "data"}, platform.Platform{FS: vfs.NewMem()}), &stored, &lines)
	if date := time.UnixMilli(until).UTC().Format(`"expires":"2006-01-02T15:04:05`); err != nil || !strings.Contains(lines.String(), date) {
		t.Errorf("the exported rows lack %s: %v\n%s", date, err, &lines)
	}
}

func asJSON(v any) []byte {
	text, _ := json.Marshal(v)
	return text
}

// checkExpiriesOfRows checks that an operation's expiry is either honored or refused.
func (w *watched) checkExpiriesOfRows() {
	date := time.Now().Add(10 * time.Hour)
	for name, c := range map[string]struct {
		expiry  func(*quorate.Tx) time.Time
		refused bool
	}{
		"a TTL":                          {expiry: func(tx *quorate.Tx) time.Time { return tx.Now().Add(10 * time.Hour) }},
		"a corrected date":               {expiry: func(tx *quorate.Tx) time.Time { return date.Add(tx.ClockAhead()) }},
		"a date":                         {func(*quorate.Tx) time.Time { return date }, true},
		"a date that only Now is beyond": {func(tx *quorate.Tx) time.Time { return tx.Now().Add(-time.Hour) }, true},
	} {
		for i, n := range w.nodes[:2] {
			var left time.Duration
			err := n.Update(w.t.Context(), func(tx *quorate.Tx) error {
				oldTags.PutWithExpiry(tx, name, "", c.expiry(tx))
				left = oldTags.Expiry(tx, name).Sub(tx.Now())
				return nil
			})
			if c.refused && (err == nil || !strings.Contains(err.Error(), "ahead of the wall clocks")) ||
				!c.refused && (err != nil || (left-10*time.Hour).Abs() > time.Second) {
				w.t.Errorf("%s through node %d: %v are left, %v", name, i, left, err)
			}
		}
	}
}

func TestClockAhead_Expiries(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := &watched{cluster: newCluster(t, 3)}
		defer w.close()
		w.startWith(nil, oldTags)
		w.misleadClocks(8 * time.Hour)
		w.checkDatesOfKeys()
		w.checkExpiriesOfRows()
		w.makeLeader(2)
		time.Sleep(2 * time.Second)
		w.checkDatesOfKeys()
	})
}

// The offset in the state is that of the newest write. A follower must not take it for the clock of an idle cluster.
func TestClockAhead_EndsWithoutAWrite(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := &watched{cluster: newCluster(t, 3)}
		defer w.close()
		w.startWith(nil, oldTags)
		w.misleadClocks(10 * time.Second)
		time.Sleep(30 * time.Second)
		err := w.nodes[1].Update(t.Context(), func(tx *quorate.Tx) error {
			oldTags.PutWithExpiry(tx, "dated", "", time.Now().Add(time.Hour))
			if ahead := time.Until(tx.Now()); ahead > time.Second {
				t.Errorf("Now is %v ahead", ahead)
			}
			return nil
		})
		if err != nil {
			t.Error(err)
		}
	})
}

func TestClockAhead_IsKnownToAStandby(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := &watched{cluster: newCluster(t, 4)}
		defer w.close()
		// The lowest ids vote, and n0 must be able to lead.
		w.startWith(func(i int, config *node.Config) { platform.Of(config).NodeID = fmt.Sprintf("%016x", i+1) }, oldTags)
		if !slices.ContainsFunc(w.nodes[0].Members(), func(m node.Member) bool { return !m.Voter }) {
			t.Fatal("each member votes")
		}
		w.misleadClocks(8 * time.Hour)
		w.checkDatesOfKeys()
	})
}
