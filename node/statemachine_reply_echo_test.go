package node_test

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/values"
)

type letter struct {
	Subject, Body string
	Copies        []string
}

// stamp returns its letter, and stores nothing. The empty map is an argument that the fingerprint leaves out.
type stamp struct {
	Labels map[string]string
	Letter letter
}

type stamped struct {
	Letter   letter
	Revision uint64
}

func (s stamp) Apply(tx *quorate.Tx) (stamped, error) { return stamped{s.Letter, tx.Revision()}, nil }

var stamps = quorate.Define("stamps", kv.Service, quorate.Write[stamp]("STAMP", ""))

// newSecret returns a text of 2,600 bytes that no compression hides.
func newSecret() (secret string) {
	for range 100 {
		secret += rand.Text()
	}
	return secret
}

// A value is once in the log and no longer in a backup after its deletion, on each path of a call.
func TestEcho_ValueIsStoredOnce(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		ctx, c := t.Context(), startCluster(t, 3)
		defer c.close()
		c.inc(0, "hits") // the first write also records the shapes
		c.converged()
		from := c.nodes[0].Status(ctx).AppliedIndex + 1
		empty := len(c.mustBackup(0))
		var secrets []string
		for _, n := range c.nodes {
			for _, id := range []quorate.CallID{"", "chosen"} {
				secret := newSecret()
				secrets = append(secrets, secret)
				put := kv.Put{Key: kv.Key(secret[:4]), Value: values.Bytes(secret)}
				if id != "" {
					id += quorate.CallID(secret[:9])
				}
				call, err := kv.Service.Call(put, quorate.Once(id))
				if err != nil {
					t.Fatal(err)
				}
				if reply := n.Execute(ctx, []quorate.Call{call})[0]; reply.Err != nil || reply.Value.Text() != secret {
					t.Fatalf("got %.40v", reply)
				}
			}
			secret := newSecret()
			secrets = append(secrets, secret)
			if _, err := quorate.Do(ctx, n, kv.Cas{Key: kv.Key(secret[:4]), Value: values.Bytes(secret)}); err != nil {
				t.Fatal(err)
			}
		}
		for _, secret := range secrets {
			if _, err := quorate.Do(ctx, c.nodes[0], kv.Delete{Key: kv.Key(secret[:4])}); err != nil {
				t.Fatal(err)
			}
		}
		c.converged()
		var log bytes.Buffer
		if err := c.nodes[0].ArchiveLog(ctx, &log, from, c.nodes[0].Status(ctx).AppliedIndex); err != nil {
			t.Fatal(err)
		}
		for i, secret := range secrets {
			if copies := bytes.Count(log.Bytes(), []byte(secret)); copies != 1 {
				t.Errorf("the log has %d copies of value %d", copies, i)
			}
		}
		if grown := len(c.mustBackup(0)) - empty; grown > len(secrets[0])/2 {
			t.Errorf("the deleted values add %d bytes to a backup", grown)
		}
	})
}

// Replies are whole until the upgrade is finished. Each retry gets the first reply, also from a backup for an older caller.
func TestEcho_RetryGetsTheFirstReply(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		levels := []int{level.LargeRows, level.Max, level.Max}
		c := newClusterOf(t, stamps, levels)
		defer c.close()
		calls, first := make(map[quorate.CallID]stamp), make(map[quorate.CallID]stamped)
		send := func() (grown int) {
			before := len(c.mustBackup(0))
			id := quorate.CallID(fmt.Sprint("letter", len(calls)))
			calls[id] = stamp{Labels: map[string]string{}, Letter: letter{"subject", newSecret(), []string{newSecret()}}}
			var err error
			if first[id], err = quorate.Do(t.Context(), c.nodes[0], calls[id], quorate.Once(id)); err != nil {
				t.Fatal(err)
			}
			return len(c.mustBackup(0)) - before
		}
		mustRepeat := func(n *node.Node) {
			t.Helper()
			for id, call := range calls {
				call.Labels = nil
				if got, err := quorate.Do(t.Context(), n, call, quorate.Once(id)); err != nil || !reflect.DeepEqual(got, first[id]) {
					t.Errorf("the retry of %s gets %.40v, %v", id, got, err)
				}
				for _, body := range []string{"", strings.ToLower(call.Letter.Body)} {
					call.Letter.Body = body
					if _, err := quorate.Do(t.Context(), n, call, quorate.Once(id)); quorate.CodeOf(err) != quorate.CodeIDReused || quorate.OutcomeUnknown(err) {
						t.Errorf("another call under %s gets %v", id, err)
					}
				}
			}
		}
		c.makeLeader(1)
		if grown := send(); grown < 3000 {
			t.Errorf("beside an older release, a reply takes only %d bytes", grown)
		}
		levels[0] = level.Max
		c.startAgain(0)
		if err := c.nodes[0].FinishUpgrade(t.Context()); err != nil {
			t.Fatal(err)
		}
		if grown := send(); grown > 300 {
			t.Errorf("a reply that repeats its call takes %d bytes", grown)
		}
		c.makeLeader(2)
		mustRepeat(c.nodes[0])

		for _, reader := range []int{level.Undeclared, level.Usual, level.LargeRows, level.Max} {
			backup, err := c.backupFor(reader)
			if err != nil || int(backup[len("QBACKUP")]) != max(reader, level.First) {
				t.Fatalf("a caller of level %d gets %.8q and %v", reader, backup, err)
			}
			again := newCluster(t, 1)
			again.service = stamps
			if _, err := node.Restore(stamps, again.config(0), bytes.NewReader(backup)); err != nil {
				t.Fatal(err)
			}
			again.start(0)
			again.ready()
			mustRepeat(again.nodes[0])
			again.mustSayOfUpgrade(0, "level 4, the highest that the members support")
			again.close()
		}
	})
}
