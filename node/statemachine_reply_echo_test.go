package node_test

import (
	"bytes"
	"crypto/rand"
	"reflect"
	"strings"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/inner"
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
		if err := inner.Of(c.nodes[0]).ArchiveLog(ctx, &log, from, c.nodes[0].Status(ctx).AppliedIndex); err != nil {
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

// Each retry gets the first reply, also after a restore. A backup with echoes and the label of a lower level is what
// v0.6.0 has stored for a caller that declared no level.
func TestEcho_RetryGetsTheFirstReply(t *testing.T) {
	for _, label := range []int{level.First, level.WrittenMin, level.Max} {
		inBubble(t, func(t *testing.T) {
			c := newClusterOf(t, stamps, []int{label, label, label})
			defer c.close()
			c.makeLeader(1)
			c.inc(0, "hits") // the first write also records the shapes
			before := len(c.mustBackup(0))
			call := stamp{Labels: map[string]string{}, Letter: letter{"subject", newSecret(), []string{newSecret()}}}
			first, err := quorate.Do(t.Context(), c.nodes[0], call, quorate.Once("letter"))
			if err != nil {
				t.Fatal(err)
			}
			backup := c.mustBackup(0)
			if grown := len(backup) - before; grown > 300 || int(backup[len("QBACKUP")]) != label {
				t.Errorf("a reply that repeats its call takes %d bytes in a backup that begins with %q", grown, backup[:8])
			}
			mustRepeat := func(n *node.Node) {
				t.Helper()
				retry := stamp{Letter: call.Letter}
				if got, err := quorate.Do(t.Context(), n, retry, quorate.Once("letter")); err != nil || !reflect.DeepEqual(got, first) {
					t.Errorf("the retry gets %.40v, %v", got, err)
				}
				for _, retry.Letter.Body = range []string{"", strings.ToLower(call.Letter.Body)} {
					if _, err := quorate.Do(t.Context(), n, retry, quorate.Once("letter")); quorate.CodeOf(err) != quorate.CodeIDReused || quorate.OutcomeUnknown(err) {
						t.Errorf("another call under the id gets %v", err)
					}
				}
			}
			c.makeLeader(2)
			mustRepeat(c.nodes[0])

			again := newCluster(t, 1)
			defer again.close()
			again.service = stamps
			if _, err := node.Restore(stamps, again.config(0), bytes.NewReader(backup)); err != nil {
				t.Fatal(err)
			}
			again.start(0)
			again.ready()
			mustRepeat(again.nodes[0])
			again.mustBeAtLevel(0, max(label, level.WrittenMin))
		})
	}
}
