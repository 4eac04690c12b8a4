package node_test

import (
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/values"
)

// stallCluster is a spaceCluster in which so many voters stand aside that the others are a bare majority.
type stallCluster struct {
	*spaceCluster
	// first is the first leader, roomy a follower with room, and full the follower that is needed next.
	first, roomy, full int
	// hooks has for each node a function that is called before each operation on its log, or nil.
	hooks []atomic.Pointer[func(errorfs.OpKind)]
	// corrupts is nil, or reports whether the next append to an address is corrupted.
	corrupts atomic.Pointer[func(addr string) bool]
}

// corruptingConn flips a bit in the entries of an append, under a valid checksum of its frame.
type corruptingConn struct {
	net.Conn
	cluster *stallCluster
}

func (c corruptingConn) Write(frames []byte) (int, error) {
	const methodAppend, emptyAppendBytes = 1, frameHeadBytes + 42
	corrupts := c.cluster.corrupts.Load()
	frames = slices.Clone(frames)
	for rest := frames; corrupts != nil && len(rest) >= frameHeadBytes; {
		size := 8 + int(binary.LittleEndian.Uint32(rest))
		if size > len(rest) {
			break // a handshake
		}
		if size > emptyAppendBytes && rest[16] == methodAppend && (*corrupts)(c.RemoteAddr().String()) {
			rest[size-1] ^= 1
			binary.LittleEndian.PutUint32(rest[4:], crc32.Checksum(rest[8:size], crc32.MakeTable(crc32.Castagnoli)))
		}
		rest = rest[size:]
	}
	return c.Conn.Write(frames)
}

func inStallCluster(t *testing.T, voters int, f func(t *testing.T, c *stallCluster)) {
	inBubble(t, func(t *testing.T) {
		c := &stallCluster{spaceCluster: &spaceCluster{cluster: newCluster(t, voters)}, hooks: make([]atomic.Pointer[func(errorfs.OpKind)], voters)}
		c.change = func(i int, config *node.Config) {
			config.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
				conn, err := c.net.Host(host(i)).Dial(ctx, addr)
				if err != nil {
					return nil, err
				}
				return corruptingConn{conn, c}, nil
			}
		}
		for i := range voters {
			disk := newSizedDisk()
			disk.FS = errorfs.Wrap(disk.FS, errorfs.InjectorFunc(func(op errorfs.Op) error {
				if hook := c.hooks[i].Load(); hook != nil && strings.Contains(op.Path, "wal/") {
					(*hook)(op.Kind)
				}
				return nil
			}))
			c.disks[i] = disk
			c.start(i)
		}
		defer c.close()
		defer c.repair()
		c.ready()
		c.voters(voters, 0)
		c.first = c.leader()
		c.roomy, c.full = (c.first+1)%voters, (c.first+2)%voters
		c.grow(c.first, bulkBytes)
		for i := range voters / 2 {
			c.disk((c.full + i) % voters).leave(int64(8-6*i) * mib)
		}
		time.Sleep(3 * time.Second)
		c.inc(c.first, "hits")
		c.mustStandAside(c.full, "disk")
		f(t, c)
	})
}

// hang blocks one kind of operation on the log of a node until repair.
func (c *stallCluster) hang(i int, hanging errorfs.OpKind) {
	c.hooks[i].Store(new(func(kind errorfs.OpKind) {
		for kind == hanging && c.hooks[i].Load() != nil {
			time.Sleep(50 * time.Millisecond)
		}
	}))
}

func (c *stallCluster) repair() {
	for i := range c.hooks {
		c.hooks[i].Store(nil)
	}
	c.corrupts.Store(nil)
	c.net.LimitWrites(host(c.first), host(c.roomy), 0)
	time.Sleep(15 * time.Second)
}

// mustStay fails unless the full follower stands aside, or does not, for all of a duration.
func (c *stallCluster) mustStay(aside bool, duration time.Duration) {
	c.t.Helper()
	for began := time.Now(); time.Since(began) < duration; time.Sleep(50 * time.Millisecond) {
		if err := c.nodes[c.full].Health(); strings.Contains(fmt.Sprint(err), "stands aside") != aside {
			c.t.Fatalf("after %v the health of the full node is %v", time.Since(began), err)
		}
	}
}

// A full member takes the place of one that reports its space but stores nothing, until that one has recovered.
func TestSpace_StalledMember(t *testing.T) {
	testkit.Long(t)
	for name, stall := range map[string]func(*stallCluster){
		"sync":               func(c *stallCluster) { c.hang(c.roomy, errorfs.OpFileSyncData) },
		"write":              func(c *stallCluster) { c.hang(c.roomy, errorfs.OpFileWriteAt) },
		"read":               func(c *stallCluster) { c.hang(c.roomy, errorfs.OpFileReadAt) },
		"sync of the leader": func(c *stallCluster) { c.hang(c.first, errorfs.OpFileSyncData) },
		"lost appends":       func(c *stallCluster) { c.net.LimitWrites(host(c.first), host(c.roomy), 1400) },
	} {
		for _, voters := range []int{3, 5} {
			t.Run(fmt.Sprint(name, " of ", voters), func(t *testing.T) {
				inStallCluster(t, voters, func(t *testing.T, c *stallCluster) {
					stall(c)
					_ = c.put(c.first) // it meets the fault
					time.Sleep(15 * time.Second)
					c.mustStay(false, 15*time.Second)
					c.mustRefuse(c.full, "needed nodes")
					c.deleteAll(c.full)
					c.repair()
					c.mustStay(true, 5*time.Second)
					c.grow(c.roomy, mib)
				})
			})
		}
	}
}

// A member that accepts an append now and then advances, but no call can wait for it.
func TestSpace_MemberThatRejectsMostAppends(t *testing.T) {
	testkit.Long(t)
	inStallCluster(t, 3, func(t *testing.T, c *stallCluster) {
		var appends atomic.Int64
		c.corrupts.Store(new(func(to string) bool { return to == addr(c.roomy) && appends.Add(1)%24 != 0 }))
		for range 30 {
			if _, err := quorate.Do(t.Context(), c.nodes[c.first], kv.Delete{Key: "hits"}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
		}
		if appends.Load() < 48 {
			t.Errorf("the member got only %d appends", appends.Load())
		}
		c.repair()
		c.mustStay(true, 5*time.Second)
	})
}

func TestSpace_SlowMemberIsNotStalled(t *testing.T) {
	testkit.Long(t)
	for name, test := range map[string]struct {
		sync        time.Duration
		rate, bytes int64
	}{
		"slow syncs":    {sync: time.Second, bytes: 1000},
		"large appends": {rate: 120_000, bytes: 1_000_000},
	} {
		t.Run(name, func(t *testing.T) {
			inStallCluster(t, 3, func(t *testing.T, c *stallCluster) {
				c.net.LimitBandwidth(host(c.roomy), test.rate)
				c.hooks[c.roomy].Store(new(func(kind errorfs.OpKind) {
					if kind == errorfs.OpFileSyncData {
						time.Sleep(test.sync)
					}
				}))
				written := make(chan error, 1)
				go func() {
					ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
					defer cancel()
					written <- c.nodes[c.first].Update(ctx, func(tx *quorate.Tx) error {
						for _, key := range []kv.Key{"a", "b"} {
							if _, err := (kv.Put{Key: key, Value: values.Bytes(make([]byte, test.bytes))}).Apply(tx); err != nil {
								return err
							}
						}
						return nil
					})
				}()
				c.mustStay(true, 30*time.Second)
				if err := <-written; err != nil {
					t.Errorf("the write returns %v", err)
				}
			})
		})
	}
}
