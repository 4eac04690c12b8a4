package migrate_test

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/memnet"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/migrate"
	"github.com/quorate/quorate/node"
)

func TestDirectory_KV(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, ctx := openArchive(t, "kv"), t.Context()
		disk := a.disk(t, "killed")
		old := files(t, disk, dataDir)
		var steps []string
		result, err := migrate.Directory(ctx, kv.Service, migrate.Config{Dir: dataDir, Progress: func(step string, done, total int64) {
			steps = append(steps, step)
			if done < 0 || done > total || total == 0 && step != "checking the result" {
				t.Errorf("%s: %d of %d bytes", step, done, total)
			}
		}}.On(on(disk)))
		if want := (migrate.Result{Converted: true, OldData: "data/92da7ba"}); result != want || err != nil {
			t.Fatalf("%+v, %v; want %+v", result, err, want)
		}
		if got := strings.Join(slices.Compact(steps), ", "); got != "copying the log, copying the state, verifying the state, replaying the log, checking the result" {
			t.Errorf("the steps are %s", got)
		}
		time.Sleep(30 * time.Minute)
		n := start(t, kv.Service, memnet.New(), disk)
		a.expectAnswers(t, n)
		sameFiles(t, disk, result.OldData, old)
		if result, err := run(t, kv.Service, disk); result.Converted || err != nil {
			t.Errorf("with a running node of this release: %+v, %v", result, err)
		}

		// Both keys got two hours, 31 minutes ago.
		for _, key := range []kv.Key{"after two hours 0", "after two hours 1"} {
			life, err := quorate.Ask(ctx, n, kv.TTL{Key: key})
			check(t, err)
			if left := time.Duration(*life.TTL) * time.Millisecond; left.Round(time.Minute) != 89*time.Minute {
				t.Errorf("%s has %v left", key, left)
			}
		}
		if _, err := quorate.Do(ctx, n, kv.MDelete{Keys: []kv.Key{"another"}}, quorate.Once("id-1")); quorate.CodeOf(err) != quorate.CodeIDReused {
			t.Errorf("another call with an old id: %v", err)
		}
		last, err := quorate.Ask(ctx, n, kv.Version{Key: "session"})
		check(t, err)
		_, err = quorate.Do(ctx, n, kv.Inc{Key: "session"})
		check(t, err)
		if next, err := quorate.Ask(ctx, n, kv.Version{Key: "session"}); next <= last || err != nil {
			t.Errorf("version %d, %v after %d", next, err, last)
		}
	})
}

// Replies and sessions are evicted, and keys expire, as if this release had written them.
func TestDirectory_KV_Later(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := migrated(t, kv.Service, openArchive(t, "kv").disk(t, "killed"))
		time.Sleep(3 * time.Hour)
		n := start(t, kv.Service, memnet.New(), disk)
		ready(t, n)
		for _, id := range []quorate.CallID{"id-1", "id-300", "s0#40", "s1#40"} {
			if found, err := quorate.Do(t.Context(), n, kv.MDelete{Keys: []kv.Key{"after two hours 0", "after two hours 1"}}, quorate.Once(id)); found != 0 || err != nil {
				t.Errorf("%s: %d, %v", id, found, err)
			}
		}
	})
}

func TestDirectory_Service(t *testing.T) {
	listed := defineShop(prices, stock, quorate.Write[Stock]("STOCK", ""))
	for _, dir := range []string{"killed", "closed"} {
		for _, service := range []*quorate.Service{shop, listed} {
			synctest.Test(t, func(t *testing.T) {
				a := openArchive(t, "shop")
				a.expectAnswers(t, start(t, service, memnet.New(), migrated(t, service, a.disk(t, dir))))
			})
		}
	}
}

func TestDirectory_CountersWithTheNameOfATable(t *testing.T) {
	for _, dir := range []string{"log", "state"} {
		synctest.Test(t, func(t *testing.T) {
			a := openArchive(t, "twins")
			disk := a.disk(t, dir)
			if _, err := run(t, shop, disk); err == nil || !strings.Contains(err.Error(), "--rename-counters prices=NEW") {
				t.Fatalf("err = %v", err)
			}
			service := defineShop(quorate.Write[RenamedTwin]("TWIN", ""))
			_, err := migrate.Directory(t.Context(), service, migrate.Config{Dir: dataDir, RenameCounters: map[string]string{"prices": "twins"}}.On(on(disk)))
			check(t, err)
			n := start(t, service, memnet.New(), disk)
			a.expectAnswers(t, n)
			if count, err := quorate.Do(t.Context(), n, RenamedTwin{"nails"}); count != 2 || err != nil {
				t.Errorf("the counter is %d, %v", count, err)
			}
		})
	}
}

// Operations that are not those of the old log.
type (
	shortStock    struct{ Item string }
	unsignedStock struct {
		Item string
		N    uint64
	}
	carelessStock Stock
)

func (shortStock) Apply(*quorate.Tx) (int64, error)    { return 0, nil }
func (unsignedStock) Apply(*quorate.Tx) (int64, error) { return 0, nil }

func (s carelessStock) Apply(tx *quorate.Tx) (int64, error) {
	defer func() { _ = recover() }()
	return Stock(s).Apply(tx)
}

func TestDirectory_Refused(t *testing.T) {
	remove := func(name string) func(*testing.T, vfs.FS) {
		return func(t *testing.T, disk vfs.FS) { check(t, disk.RemoveAll("data/"+name)) }
	}
	// flip damages each file whose name has a suffix.
	flip := func(suffix string, at int) func(*testing.T, vfs.FS) {
		return func(t *testing.T, disk vfs.FS) {
			for name, text := range files(t, disk, dataDir) {
				if data := []byte(text); strings.HasSuffix(name, suffix) {
					data[at] ^= 0x40
					writeFile(t, disk, "data/"+name, data)
				}
			}
		}
	}
	for _, c := range []struct {
		want    string
		service *quorate.Service
		change  func(*testing.T, vfs.FS)
	}{
		{`belongs to the service "shop"`, kv.Service, nil},
		{"call STOCK: release v0.1.0 has accepted it, but this program does not: service shop has no such operation", defineShop(), nil},
		{"its arguments are not item (string);", defineShop(quorate.Write[shortStock]("STOCK", "")), nil},
		{"its arguments are not item (string), n (unsigned", defineShop(quorate.Write[unsignedStock]("STOCK", "")), nil},
		{`table "stock" is not part of service`, defineShop(prices, quorate.Write[carelessStock]("STOCK", "")), nil},
		{"it is not a data directory", shop, remove("node.json")},
		{"node.json is not a node's identity file", shop, flip("node.json", 0)},
		{"vote is missing", shop, remove("wal")},
		{"open the old state", shop, remove("state-1")},
		{"read the file snapshot", shop, flip("snapshot", 20)},
		{"copy the state", shop, flip(".sst", 20)},
		{"log is damaged", shop, flip(".wal", 20)},
		{"left from an earlier migration", shop, func(t *testing.T, disk vfs.FS) { check(t, disk.MkdirAll("data/92da7ba", 0o700)) }},
		{"stop that first", shop, func(t *testing.T, disk vfs.FS) {
			_, err := disk.Lock("data/LOCK")
			check(t, err)
		}},
	} {
		disk := openArchive(t, "shop").disk(t, "killed")
		if c.change != nil {
			c.change(t, disk)
		}
		old := files(t, disk, dataDir)
		if _, err := run(t, c.service, disk); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("err = %v, want %q", err, c.want)
		}
		sameFiles(t, disk, dataDir, old)
	}
}

func TestDirectory_Missing(t *testing.T) {
	disk := vfs.NewMem()
	if _, err := run(t, shop, disk); err == nil || !strings.Contains(err.Error(), "no such directory") {
		t.Errorf("err = %v", err)
	}
	sameFiles(t, disk, "", nil)
}

func TestDirectory_Canceled(t *testing.T) {
	disk := openArchive(t, "shop").disk(t, "killed")
	old := files(t, disk, dataDir)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := migrate.Directory(ctx, shop, migrate.Config{Dir: dataDir}.On(on(disk))); !errors.Is(err, context.Canceled) {
		t.Errorf("err = %v", err)
	}
	sameFiles(t, disk, dataDir, old)
}

// Windows renames no directory with an open file, which a disk in memory allows.
func TestDirectory_RealDisk(t *testing.T) {
	testkit.Long(t)
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		a := openArchive(t, "kv")
		old, err := fs.Sub(a, "killed")
		check(t, err)
		check(t, os.CopyFS(dir, old))
		if result, err := migrate.Directory(t.Context(), kv.Service, migrate.Config{Dir: dir}); !result.Converted || err != nil {
			t.Fatalf("%+v, %v", result, err)
		}
		network := memnet.New()
		n, err := node.Start(kv.Service, node.Config{Dir: dir, Peer: "n0:7302", Listen: network.Listen, Dial: network.Host("n0").Dial})
		check(t, err)
		defer n.Close(t.Context())
		a.expectAnswers(t, n)
	})
}
