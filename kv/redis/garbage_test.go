package redis_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/collection"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/kv/redis"
	"github.com/quorate/quorate/quoratetest"
	"github.com/quorate/quorate/values"
)

// garbageRun changes a few keys of a cluster, and knows how many elements each must have.
type garbageRun struct {
	t       *testing.T
	cluster *quoratetest.Cluster
	rng     *rand.Rand
	sizes   map[string]int
}

// commandsScript runs the commands in its arguments as one transaction. FILL type key count bytes creates a collection.
const commandsScript = `
for _, line in ipairs(ARGV) do
	local w = {}
	for word in line:gmatch('%S+') do w[#w + 1] = word end
	if w[1] ~= 'FILL' then redis.call(unpack(w)) else
		for i = 1, w[4] do
			local text = i .. ('x'):rep(w[5])
			if w[2] == 'RPUSH' or w[2] == 'SADD' then redis.call(w[2], w[3], text)
			elseif w[2] == 'XADD' then redis.call('XADD', w[3], '*', 'field', text)
			else redis.call(w[2], w[3], i, text) end
		end
	end
end`

// elementsScript reads all elements of a key, and returns their number; 0 for a string.
const elementsScript = `
local read = ({stream = {'XRANGE', '-', '+'}, list = {'LRANGE', 0, -1}, set = {'SMEMBERS'}, hash = {'HVALS'}, zset = {'ZRANGE', 0, -1}})[redis.call('TYPE', KEYS[1]).ok]
return read and #redis.call(read[1], KEYS[1], unpack(read, 2)) or 0`

func (g *garbageRun) do(commands ...string) {
	g.t.Helper()
	if _, err := quorate.Do(g.t.Context(), g.cluster, redis.Eval{Script: commandsScript, Args: commands}); err != nil {
		g.t.Fatalf("%q: %v", commands, err)
	}
}

var garbageKeys = []string{"a", "b", "c", "d"}

// fill returns the commands that replace a key with a collection of several rows.
func (g *garbageRun) fill(key string) []string {
	size := [][2]int{{2, 5000}, {150, 1}, {20, 3000}}[g.rng.IntN(3)]
	g.sizes[key] = size[0]
	add := []string{"RPUSH", "SADD", "HSET", "ZADD", "XADD"}[g.rng.IntN(5)]
	return []string{"SET " + key + " 1", "DEL " + key, fmt.Sprintf("FILL %s %s %d %d", add, key, size[0], size[1])}
}

// change returns random commands.
func (g *garbageRun) change() []string {
	order := g.rng.Perm(len(garbageKeys))
	key, other := garbageKeys[order[0]], garbageKeys[order[1]]
	if g.sizes[key] == 0 {
		return g.fill(key)
	}
	switch g.rng.IntN(12) {
	case 0, 1:
		g.sizes[other], g.sizes[key] = g.sizes[key], 0
		return []string{"RENAME " + key + " " + other}
	case 2, 3:
		g.sizes[other] = g.sizes[key]
		return []string{"COPY " + key + " " + other + " REPLACE"}
	case 4:
		clear(g.sizes)
		return []string{"FLUSHDB"}
	}
	g.sizes[key] = 0
	ends := []string{"DEL %s", "UNLINK %s", "SET %s 1", "MSET %s 1", "SETEX %s 1 1", "PEXPIREAT %s 1", "SUNIONSTORE %s none"}
	return []string{fmt.Sprintf(ends[g.rng.IntN(len(ends))], key)}
}

func (g *garbageRun) step() {
	key := garbageKeys[g.rng.IntN(len(garbageKeys))]
	switch g.rng.IntN(10) {
	case 0:
		g.do(append(g.fill(key), "PEXPIRE "+key+" 20")...)
		g.sizes[key] = 0
		time.Sleep(50 * time.Millisecond)
	case 1:
		g.sizes[key] = 0
		g.update(func(tx *quorate.Tx) error {
			_, err := kv.Put{Key: kv.Key(key), Value: values.Int(1)}.Apply(tx)
			return err
		})
	default:
		var commands []string
		for range 1 + g.rng.IntN(3) {
			commands = append(commands, g.change()...)
		}
		g.do(commands...)
	}
}

func (g *garbageRun) update(fn func(*quorate.Tx) error) {
	g.t.Helper()
	if err := g.cluster.Follower().Update(g.t.Context(), fn); err != nil {
		g.t.Fatal(err)
	}
}

func (g *garbageRun) restartLeader() {
	leader := g.cluster.Leader()
	g.cluster.Kill(leader)
	g.cluster.Leader()
	g.cluster.Start(leader)
}

// orphans returns the number of rows to which no key refers, and the revision.
func (g *garbageRun) orphans() (count int, revision uint64) {
	err := g.cluster.View(g.t.Context(), func(view *quorate.View) error {
		var live []uint64
		for _, key := range garbageKeys {
			if value := kv.Load(view, kv.Key(key)); collection.TypeOf(value) != "" {
				live = append(live, value.List()[0].List()[1].Uint())
			}
		}
		count, revision = 0, view.Revision()
		for row := range collection.Table.Keys(view) {
			if !slices.Contains(live, row.Collection) {
				count++
			}
		}
		return nil
	})
	if err != nil {
		g.t.Fatal(err)
	}
	return count, revision
}

func (g *garbageRun) check() {
	g.t.Helper()
	time.Sleep(time.Second)
	if count, _ := g.orphans(); count > 0 {
		g.t.Fatalf("%d rows belong to no key", count)
	}
	for _, key := range garbageKeys {
		got, err := quorate.Do(g.t.Context(), g.cluster, redis.Eval{Script: elementsScript, Keys: []string{key}})
		if err != nil || got.Int() != int64(g.sizes[key]) {
			g.t.Fatalf("%s has %v elements, want %d: %v", key, got, g.sizes[key], err)
		}
	}
}

func newGarbageRun(t *testing.T, seed uint64) *garbageRun {
	service := quorate.Define("own", redis.Service)
	return &garbageRun{t, quoratetest.NewCluster(t, service, 3), rand.New(rand.NewPCG(seed, 0)), make(map[string]int)}
}

// However a key ends, no row of it remains, and no row of another key is deleted.
func TestGarbage_Random(t *testing.T) {
	for seed := range uint64(testkit.Size(1, 10)) {
		t.Run("seed "+strconv.FormatUint(seed, 10), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := newGarbageRun(t, seed)
				for round := range 25 {
					for range 4 {
						g.step()
					}
					if round%10 == 9 {
						g.restartLeader()
					}
					g.check()
				}
			})
		})
	}
}

// A long collection takes several steps, which the next leader continues. Then the cluster is idle.
func TestGarbage_InSteps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGarbageRun(t, 0)
		for range 3 {
			g.do("FILL RPUSH a 10 500000")
		}
		g.do("SET a 1")
		if count, _ := g.orphans(); count == 0 {
			t.Error("15 MB were deleted in one entry")
		}
		g.restartLeader()
		g.check()
		_, before := g.orphans()
		time.Sleep(10 * time.Second)
		if _, after := g.orphans(); after != before {
			t.Errorf("the revision of an idle cluster has risen from %d to %d", before, after)
		}
	})
}

// A leader finds the garbage of release 6dd6c22, which has no notes, and ignores a wrong note.
func TestGarbage_Audit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGarbageRun(t, 0)
		g.do(g.fill("a")...)
		g.update(func(tx *quorate.Tx) error {
			for row := range collection.Table.Keys(tx) {
				note := row
				note.Collection, note.Node = 1<<63+1, row.Collection
				collection.Table.Put(tx, note, values.Int(0))
				for row.Collection, row.Node = 1, 1; row.Collection <= 600; row.Collection++ {
					collection.Table.Put(tx, row, values.Int(1))
				}
				break
			}
			return nil
		})
		if count, _ := g.orphans(); count != 600 {
			t.Fatalf("%d rows wait for the audit, want 600", count)
		}
		g.restartLeader()
		g.check()
	})
}
