package node_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/ops/monitor"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/rows"
	"github.com/quorate/quorate/values"
)

// flipped is the document on a node with wrong contents.
var flipped = strings.Replace(document, "100", "101", 1)

func (c *cluster) appendToDoc(through int, text string) {
	c.t.Helper()
	if _, err := quorate.Do(c.t.Context(), c.nodes[through], kv.Append{Key: "doc", Value: values.Bytes(text)}); err != nil {
		c.t.Fatal(err)
	}
}

// truncateLogs makes a stopped node need a snapshot.
func (c *cluster) truncateLogs() {
	for range 200 {
		c.inc(0, "filler")
	}
	time.Sleep(time.Second)
}

// mustDispute checks that a node reports a difference in some keys, and that no node has replaced its state for it.
func (c *cluster) mustDispute(i int, keys ...string) node.Verification {
	c.t.Helper()
	time.Sleep(20 * time.Second)
	found, err := c.nodes[i].Verify(c.t.Context())
	if err != nil || found.Err() == nil || !strings.Contains(found.Err().Error(), "no majority agrees") {
		c.t.Fatalf("Verify has found %v (%v)", found.Err(), err)
	}
	time.Sleep(20 * time.Second)
	status := c.nodes[i].Status(c.t.Context())
	if d := status.Differences(); len(d) != 1 || len(d[0].Members) > 0 || !slices.Equal(d[0].Keys, keys) {
		c.t.Fatalf("the differences are %#v, want the keys %v", d, keys)
	}
	for _, m := range status.Members {
		if d := m.Integrity.Damage; m.Integrity.RepairCount > 0 || d != nil && d.Kind != "suspected" {
			c.t.Fatalf("%s reports %+v and %+v", m.Name, d, m.Integrity.Repairs)
		}
	}
	if redacted := string(must(json.Marshal(monitor.Redacted(status)))); strings.Contains(redacted, `doc\"`) {
		c.t.Errorf("the redacted status has a key: %s", redacted)
	}
	return found
}

// mustSettle checks that the status stops reporting differences and damage by itself, and that the cluster has a document.
func (c *cluster) mustSettle(doc string) {
	c.t.Helper()
	c.await("the items end", func() bool {
		return !slices.ContainsFunc(c.nodes[0].Status(c.t.Context()).Attention, func(item node.Concern) bool { return item.Severity == node.Critical })
	})
	c.mustBeSound(doc)
}

func (c *cluster) choose(through, chosen int) {
	c.t.Helper()
	if err := c.nodes[through].ChooseCopy(c.t.Context(), host(chosen)); err != nil {
		c.t.Fatal(err)
	}
}

func TestIntegrity_PatchThatDoesNotFitAFollower_IsRepaired(t *testing.T) {
	inFilledCluster(t, 3, onDemandOnly, func(c *cluster) {
		c.flip(2, "101")
		c.makeLeader(0)
		for _, text := range []string{"a", "b", "c"} {
			c.appendToDoc(1, text)
		}
		c.repaired(2, 1)
		c.mustBeSound(document + "abc")
	})
}

// Only the leader has the acknowledged append, and only the followers have the right balance.
func TestIntegrity_PatchOfADamagedLeader_NeedsTheOperator(t *testing.T) {
	for name, end := range map[string]func(c *cluster) (doc string){
		"write":             func(c *cluster) string { c.putValue("doc", []byte(document+"a")); return document + "a" },
		"choose the leader": func(c *cluster) string { c.choose(1, 0); return flipped + "a" },
		"choose a follower": func(c *cluster) string { c.choose(0, 1); return document },
	} {
		for _, size := range []int{2, 3} {
			t.Run(fmt.Sprint(name, " of ", size), func(t *testing.T) {
				inFilledCluster(t, size, onDemandOnly, func(c *cluster) {
					c.flip(0, "101")
					c.ready()
					c.makeLeader(0)
					c.appendToDoc(0, "a")
					time.Sleep(time.Second)
					c.stop(1)
					c.start(1)
					copies := c.mustDispute(1, `"doc"`).Copies
					if len(copies) != size || !strings.Contains(copies[0].Excerpt, "balance=101") || !strings.Contains(copies[1].Line, document) {
						c.t.Errorf("the copies are %+v", copies)
					}
					c.mustSettle(end(c))
				})
			})
		}
	}
}

func TestIntegrity_TwoNodesDiffer(t *testing.T) {
	for name, tt := range map[string]struct {
		change func(b *storage.Batch, _ *storage.Meta, key, value []byte)
		key    string
	}{
		"value": {func(b *storage.Batch, _ *storage.Meta, key, value []byte) {
			b.Set(storage.Data, key, append(slices.Clone(value[:1000]), append([]byte("!"), value[1001:]...)...))
		}, "doc"},
		"missing row": {func(b *storage.Batch, _ *storage.Meta, key, _ []byte) { b.Delete(storage.Data, key) }, "doc"},
		"extra row": {func(b *storage.Batch, _ *storage.Meta, key, value []byte) {
			b.Set(storage.Data, []byte(strings.Replace(string(key), "doc", "dog", 1)), value)
		}, "dog"},
	} {
		for damaged := range 2 {
			for _, step := range []string{"write", "choose"} {
				t.Run(fmt.Sprint(name, " on ", damaged, ", ", step), func(t *testing.T) {
					inFilledCluster(t, 2, onDemandOnly, func(c *cluster) {
						c.stop(damaged)
						c.rewrite(damaged, tt.change)
						c.start(damaged)
						c.ready()
						c.makeLeader(0)
						key := rows.Key{Table: "kv", Key: fmt.Appendf(nil, "%q", tt.key)}
						c.mustDispute(0, string(key.Key))
						if step == "choose" {
							c.choose(damaged, 1-damaged)
							if repair := c.repaired(damaged, 1); !strings.HasPrefix(repair.Folder, "kept-") {
								c.t.Errorf("the repair is %+v", repair)
							}
						} else {
							must(rows.New(c.nodes[damaged], nil).Put(c.t.Context(), "", key, rows.Change{Row: fmt.Appendf(nil, `{"value":%q}`, document)}))
						}
						c.mustSettle(document)
					})
				})
			}
		}
	}
}

// The damaged leader gives its state to the third voter, before or after the difference is known.
func TestIntegrity_CopyOfACopy_IsNoWitness(t *testing.T) {
	for _, known := range []bool{true, false} {
		inFilledCluster(t, 3, onDemandOnly, func(c *cluster) {
			c.flip(0, "101")
			c.makeLeader(0)
			c.stop(2)
			c.truncateLogs()
			if known {
				c.mustDispute(0, `"doc"`)
			}
			c.start(2)
			c.ready()
			if kept := c.folders(2, "kept-"); known != (len(kept) == 1) {
				c.t.Errorf("the node that has got a snapshot keeps %v", kept)
			}
			c.stop(2)
			c.start(2)
			c.mustDispute(2, `"doc"`)
			c.stop(1) // the others are equal
			c.mustDispute(0, `"doc"`)
			c.start(1)
			c.ready()
			c.choose(2, 1)
			c.mustSettle(document)
		})
	}
}

func TestIntegrity_VoterThatCatchesUpFromTheLog_Decides(t *testing.T) {
	inFilledCluster(t, 3, onDemandOnly, func(c *cluster) {
		c.flip(0, "101")
		c.makeLeader(0)
		c.stop(2)
		c.mustDispute(0, `"doc"`)
		c.start(2)
		c.repaired(0, 1)
		c.mustSettle(document)
	})
}

// The last right copy falls behind, and all rows become equal by snapshots.
func TestIntegrity_DisputedCopyIsReplaced_TheItemStays(t *testing.T) {
	inFilledCluster(t, 3, onDemandOnly, func(c *cluster) {
		c.flip(0, "101")
		c.makeLeader(0)
		for _, i := range []int{2, 1, 1} {
			c.stop(i)
			c.truncateLogs()
			c.start(i)
			c.ready()
			c.mustDispute(0, `"doc"`)
		}
		if d := c.nodes[0].Status(c.t.Context()).Differences()[0]; !d.Replaced || len(c.folders(1, "kept-")) != 1 {
			c.t.Errorf("the difference is %#v, and the node keeps %v", d, c.folders(1, "kept-"))
		}
		c.choose(0, 0)
		c.mustSettle(flipped)
	})
}

// The only voter meets an entry of its own that no longer fits.
// A state that cannot be opened is never compared again, so writing the right row cannot end the difference.
func TestIntegrity_DisputedCopyIsDamaged_TheStatusAsksForAChoice(t *testing.T) {
	inFilledCluster(t, 2, onDemandOnly, func(c *cluster) {
		c.flip(1, "101")
		c.ready()
		c.makeLeader(0)
		c.mustDispute(0, `"doc"`)
		c.rot(1, 0)
		_, _ = c.nodes[0].Verify(c.t.Context())
		c.await("the status asks for a choice", func() bool {
			return slices.ContainsFunc(c.nodes[0].Status(c.t.Context()).Differences(), func(d node.Difference) bool { return d.Replaced })
		})
		c.choose(0, 0)
		c.repaired(1, 1)
		c.mustSettle(document)
	})
}

func TestIntegrity_SuspectSingleVoter(t *testing.T) {
	for name, end := range map[string]func(c *cluster) (doc string){
		"write":  func(c *cluster) string { c.putValue("doc", []byte(document)); return document },
		"choose": func(c *cluster) string { c.choose(0, 0); return flipped },
		"rename": func(c *cluster) string {
			c.stop(0)
			if err := c.disks[0].Rename("data/integrity.json", "data/integrity.old"); err != nil {
				c.t.Fatal(err)
			}
			c.start(0)
			return flipped
		},
	} {
		t.Run(name, func(t *testing.T) {
			inFilledCluster(t, 1, onDemandOnly, func(c *cluster) {
				c.stop(0)
				state := c.folders(0, "state-")[0]
				files := map[string]string{"data/snapshot": readFile(c.t, c.disks[0], "data/snapshot")}
				for _, name := range must(c.disks[0].List(state)) {
					files[state+"/"+name] = readFile(c.t, c.disks[0], state+"/"+name)
				}
				c.start(0)
				c.ready()
				c.appendToDoc(0, "a")
				c.stop(0)
				for _, name := range must(c.disks[0].List(state)) { // as if it had crashed before the flush
					_ = c.disks[0].Remove(state + "/" + name)
				}
				for path, content := range files {
					writeFile(c.t, c.disks[0], path, content)
				}
				c.rewrite(0, func(b *storage.Batch, _ *storage.Meta, key, value []byte) {
					b.Set(storage.Data, key, []byte(strings.Replace(string(value), "100", "101", 1)))
				})
				c.start(0)
				time.Sleep(10 * time.Second)
				if i := c.nodes[0].Integrity(); i.Damage == nil || !slices.Equal(i.SuspectKeys, []string{`"doc"`}) || !strings.Contains(i.Damage.Next, "--choose") {
					c.t.Fatalf("the damage is %+v", i.Damage)
				}
				doc := end(c)
				c.mustSettle(doc)
				c.stop(0)
				c.start(0)
				c.mustSettle(doc)
			})
		})
	}
}

func TestIntegrity_ChooseCopy_Refuses(t *testing.T) {
	inFilledCluster(t, 3, func(_ int, config *node.Config) { config.VerifyInterval, config.NoRepair = -1, true }, func(c *cluster) {
		c.flip(2, "101")
		c.ready()
		for member, code := range map[string]quorate.Code{"nobody": quorate.CodeNotFound, host(2): quorate.CodeInvalid} {
			if err := c.nodes[0].ChooseCopy(c.t.Context(), member); quorate.CodeOf(err) != code {
				c.t.Errorf("%s: %v", member, err)
			}
		}
		c.await("the node stops", func() bool { return c.nodes[2].Err() != nil })
		if err := c.nodes[0].ChooseCopy(c.t.Context(), host(2)); quorate.CodeOf(err) != quorate.CodeUnavailable {
			c.t.Errorf("a member that is down: %v", err)
		}
	})
}

// Each command reads the old value on the damaged leader, and writes one that equals it.
func TestIntegrity_Overwrites_ArriveWhole(t *testing.T) {
	value, yes := values.Bytes(flipped), new(true)
	for name, write := range map[string]func(c *cluster) error{
		"xx": func(c *cluster) error {
			_, err := quorate.Do(c.t.Context(), c.nodes[0], kv.Put{Key: "doc", Value: value, XX: yes, KeepTTL: yes})
			return err
		},
		"getput": func(c *cluster) error {
			_, err := quorate.Do(c.t.Context(), c.nodes[0], kv.GetPut{Key: "doc", Value: value})
			return err
		},
		"cas": func(c *cluster) error {
			_, err := quorate.Do(c.t.Context(), c.nodes[0], kv.Cas{Key: "doc", Value: value, Expect: &value})
			return err
		},
		"rows put": func(c *cluster) error {
			_, err := rows.New(c.nodes[0], nil).Put(c.t.Context(), "", rows.Key{Table: "kv", Key: []byte(`"doc"`)}, rows.Change{Row: fmt.Appendf(nil, `{"value":%q}`, flipped)})
			return err
		},
		"rows restore": func(c *cluster) error {
			line := fmt.Sprintf(`{"table":"kv","key":"doc","row":{"value":%q}}`, flipped)
			_, err := rows.New(c.nodes[1], nil).Restore(c.t.Context(), "", strings.NewReader(line), rows.RestoreOptions{Overwrite: true})
			return err
		},
		"get and mput": func(c *cluster) error {
			return c.nodes[0].Update(c.t.Context(), func(tx *quorate.Tx) error {
				must(kv.Get{Key: "doc"}.Read(&tx.View))
				_, err := kv.MPut{Pairs: []quorate.Value{values.Bytes("doc"), value}}.Apply(tx)
				return err
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			inFilledCluster(t, 3, onDemandOnly, func(c *cluster) {
				c.flip(0, "101")
				c.makeLeader(0)
				if err := write(c); err != nil {
					c.t.Fatal(err)
				}
				c.mustBeSound(flipped)
			})
		})
	}
}

func TestIntegrity_UpdateOnADamagedFollower_SpreadsNothing(t *testing.T) {
	for _, id := range []quorate.CallID{"", "once"} {
		inFilledCluster(t, 3, onDemandOnly, func(c *cluster) {
			c.flip(2, "101")
			c.makeLeader(0)
			edit := func(tx *quorate.Tx) (int64, error) { return kv.Append{Key: "doc", Value: values.Bytes("a")}.Apply(tx) }
			if _, err := quorate.UpdateOnce(c.t.Context(), c.nodes[2], id, edit); err != nil {
				c.t.Fatal(err)
			}
			c.repaired(2, 1)
			c.mustBeSound(document + "a")
		})
	}
}

// Either the leader or one follower is damaged. With the former, the standby is suspect too.
func TestIntegrity_SuspectVoter_BlocksNoReplacement(t *testing.T) {
	for damaged := range 2 {
		for _, replaceAfter := range []time.Duration{5 * time.Second, -1} {
			change := func(_ int, config *node.Config) { config.VerifyInterval, config.ReplaceAfter = -1, replaceAfter }
			inFilledCluster(t, 3, change, func(c *cluster) {
				c.flip(damaged, "101")
				c.ready()
				c.makeLeader(0)
				c.addStandby()
				c.stop(2)
				c.appendToDoc(0, "a")
				if time.Sleep(2 * time.Second); replaceAfter < 0 {
					if err := c.nodes[0].RemoveMember(c.t.Context(), host(2)); err != nil {
						c.t.Fatal(err)
					}
				}
				c.await("the standby replaces the voter", func() bool {
					members := c.nodes[0].Members()
					return len(members) == 3 && !slices.ContainsFunc(members, func(m node.Member) bool { return !m.Voter })
				})
			})
		}
	}
}

// addStandby adds a fourth node to three voters.
func (c *cluster) addStandby() {
	c.nodes, c.disks = append(c.nodes, nil), append(c.disks, vfs.NewMem())
	c.start(3)
	c.ready()
	c.voters(3, 1)
}
