package redis_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/redis/collection"
	"github.com/quorate/quorate/internal/redis/multidb"
	"github.com/quorate/quorate/internal/sys/platform"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/kv/redis"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/quoratetest"
	"github.com/quorate/quorate/values"
)

// garbageRun changes a few keys of a cluster, and knows what each must hold.
type garbageRun struct {
	t       *testing.T
	cluster *quoratetest.Cluster
	rng     *rand.Rand
	live    map[garbageKey]content
	marks   []string // of all collections so far
}

// commandsScript runs the commands in its arguments as one transaction. FILL type key count bytes [mark] creates a collection.
const commandsScript = `
for _, line in ipairs(ARGV) do
	local w = {}
	for word in line:gmatch('%S+') do w[#w + 1] = word end
	if w[1] ~= 'FILL' then redis.call(unpack(w)) else
		for i = 1, w[4] do
			local text = i .. ('x'):rep(w[5]) .. (w[6] or '')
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

// garbageKey is a key in a database.
type garbageKey struct {
	database int
	name     string
}

var garbageKeys = []garbageKey{{0, "a"}, {0, "b"}, {1, "a"}, {1, "b"}, {15, "a"}, {15, "b"}}

// commands returns commands that run in the database of the key. Each $ stands for its name.
func (k garbageKey) commands(lines ...string) []string {
	all := []string{"SELECT " + strconv.Itoa(k.database)}
	for _, line := range lines {
		all = append(all, strings.ReplaceAll(line, "$", k.name))
	}
	return all
}

// content describes a collection. Each of its elements ends with mark, which no other collection had.
type content struct {
	size int
	mark string
}

// fill returns the commands that replace a key with a collection of several rows.
func (g *garbageRun) fill(key garbageKey) []string {
	size := [][2]int{{2, 5000}, {150, 1}, {20, 3000}}[g.rng.IntN(3)]
	mark := fmt.Sprintf("%016x", g.rng.Uint64())
	g.live[key], g.marks = content{size[0], mark}, append(g.marks, mark)
	add := []string{"RPUSH", "SADD", "HSET", "ZADD", "XADD"}[g.rng.IntN(5)]
	return key.commands("SET $ 1", "DEL $", fmt.Sprintf("FILL %s $ %d %d %s", add, size[0], size[1], mark))
}

// change returns random commands.
func (g *garbageRun) change() []string {
	order := g.rng.Perm(len(garbageKeys))
	key, other := garbageKeys[order[0]], garbageKeys[order[1]]
	had, exists := g.live[key]
	if !exists {
		return g.fill(key)
	}
	switch choice := g.rng.IntN(16); {
	case choice < 5 && key.database == other.database:
		delete(g.live, key)
		g.live[other] = had
		return key.commands("RENAME $ " + other.name)
	case choice < 5:
		other.name = key.name
		delete(g.live, key)
		g.live[other] = had
		return append(other.commands("DEL $"), key.commands(fmt.Sprint("MOVE $ ", other.database))...)
	case choice < 7:
		g.live[other] = had
		return key.commands(fmt.Sprintf("COPY $ %s DB %d REPLACE", other.name, other.database))
	case choice == 7:
		maps.DeleteFunc(g.live, func(k garbageKey, _ content) bool { return k.database == key.database })
		return key.commands("FLUSHDB")
	case choice == 8:
		clear(g.live)
		return key.commands("FLUSHALL")
	}
	delete(g.live, key)
	ends := []string{"DEL $", "UNLINK $", "SET $ 1", "MSET $ 1", "SETEX $ 1 1", "PEXPIREAT $ 1", "SUNIONSTORE $ none"}
	return key.commands(ends[g.rng.IntN(len(ends))])
}

func (g *garbageRun) step() {
	key := garbageKeys[g.rng.IntN(len(garbageKeys))]
	switch g.rng.IntN(10) {
	case 0:
		g.do(append(g.fill(key), "PEXPIRE "+key.name+" 20")...)
		delete(g.live, key)
		time.Sleep(50 * time.Millisecond)
	case 1:
		delete(g.live, key)
		g.update(func(tx *quorate.Tx) (err error) {
			multidb.InDatabase(&tx.View, key.database, func() {
				_, err = kv.Put{Key: kv.Key(key.name), Value: values.Int(1)}.Apply(tx)
			})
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
			multidb.InDatabase(view, key.database, func() {
				if value := loadValue(view, key.name); collection.TypeOf(value) != "" {
					live = append(live, value.List()[0].List()[1].Uint())
				}
			})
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
		got, err := quorate.Do(g.t.Context(), g.cluster, redis.Eval{Script: elementsScript, Keys: []string{key.name}}, kv.InDatabase(key.database))
		if err != nil || got.Int() != int64(g.live[key].size) {
			g.t.Fatalf("%v has %v elements, want %d: %v", key, got, g.live[key].size, err)
		}
	}
}

// checkBackup fails unless a backup has the elements of exactly the live collections.
func (g *garbageRun) checkBackup() {
	g.t.Helper()
	var backup, rows bytes.Buffer
	if err := g.cluster.Follower().Node().Backup(g.t.Context(), &backup); err != nil {
		g.t.Fatal(err)
	}
	inMemory := platform.With(node.Config{Dir: "rows"}, platform.Platform{FS: vfs.NewMem()})
	if err := node.ExportRows(g.cluster.Service(), inMemory, &backup, &rows); err != nil {
		g.t.Fatal(err)
	}
	var stored []byte
	for line := range bytes.Lines(rows.Bytes()) {
		var row struct {
			Stored []byte `json:"stored_row"`
		}
		if err := json.Unmarshal(line, &row); err != nil {
			g.t.Fatal(err)
		}
		stored = append(append(stored, line...), row.Stored...)
	}
	live := make(map[string]bool)
	for _, c := range g.live {
		live[c.mark] = true
	}
	for _, mark := range g.marks {
		if found := bytes.Contains(stored, []byte(mark)); found != live[mark] {
			g.t.Fatalf("the elements with %s: in the backup %v, live %v", mark, found, live[mark])
		}
	}
}

func newGarbageRun(t *testing.T, seed uint64) *garbageRun {
	service := quorate.Define("own", redis.Service)
	return &garbageRun{t: t, cluster: quoratetest.NewCluster(t, service, 3), rng: rand.New(rand.NewPCG(seed, 0)), live: make(map[garbageKey]content)}
}

// However a key ends, no row of it remains in the state or in a backup, and no row of another key is deleted.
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
				g.do(g.fill(garbageKeys[len(garbageKeys)-1])...) // at least one is live
				g.checkBackup()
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

// A leader finds the garbage of release v0.2.0, which has no notes, and ignores a wrong note.
func TestGarbage_Audit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGarbageRun(t, 0)
		g.do(g.fill(garbageKeys[0])...)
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

// loadValue returns the stored value of a key.
var loadValue = bridge.Extensions[collection.KeyValues](kv.Service)[0].Load
