package node_test

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/internal/redis/multidb"
	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/kv/redis"
	"github.com/quorate/quorate/node"
)

// backupFor returns the backup that node 0 sends to a caller that reads up to a level.
func (c *cluster) backupFor(reader int) ([]byte, error) {
	var backup bytes.Buffer
	err := c.nodes[0].Backup(level.WithReader(c.t.Context(), reader), &backup)
	return backup.Bytes(), err
}

// mustHaveFormat checks what each kind of caller gets for a state that needs the given format.
func (c *cluster) mustHaveFormat(needed int) {
	c.t.Helper()
	time.Sleep(time.Second) // until the background work has ended
	content := mustVerify(c.t, c.mustBackup(0)).ContentHash
	for reader, want := range map[int]int{level.Undeclared: needed, 1: 1, 2: 2, 3: 3, 4: 4} {
		backup, err := c.backupFor(reader)
		if want < needed {
			if quorate.CodeOf(err) != quorate.CodeFailed || !strings.Contains(err.Error(), "v0.3.0") || len(backup) > 0 {
				c.t.Fatalf("a caller of level %d gets %d bytes and %v, want only a refusal", reader, len(backup), err)
			}
			continue
		}
		if err != nil || int(backup[len("QBACKUP")]) != want || mustVerify(c.t, backup).ContentHash != content {
			c.t.Fatalf("a caller of level %d gets %.8q and %v, want the whole state in format %d", reader, backup, err, want)
		}
	}
}

func TestBackup_OlderCaller_RandomKeys(t *testing.T) {
	r := seeds.Random(t)
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1)
		defer c.close()
		c.service = redis.Service
		c.start(0)
		c.ready()
		needs := make(map[string]int) // the level of each key
		for range testkit.Size(15, 150) {
			key, database := []string{"a", "stream"}[r.IntN(2)], []int{0, 0, 0, 15}[r.IntN(4)]
			on := multidb.OnDatabase(c.nodes[0], database)
			commands := [][]string{
				nil, nil, nil,
				{`"RPUSH",%q,"stream","stream"`},
				{`"RPUSH",%q` + strings.Repeat(`,"stream"`, 300)},
				{`"XADD",%q,"1-1","f","v"`, `"XDEL",%q,"1-1"`},
				slices.Repeat([]string{`"XADD",%q,"*","f","v"`}, 70),
			}[r.IntN(7)]
			if _, err := quorate.Do(t.Context(), on, kv.Delete{Key: kv.Key(key)}); err != nil {
				t.Fatal(err)
			}
			needs[fmt.Sprint(database, key)] = 1
			for _, command := range commands {
				call, err := c.service.ParseCall("REDIS", fmt.Appendf(nil, `{"args":[`+command+`]}`, key))
				if err == nil {
					err = on.Execute(t.Context(), []quorate.Call{call})[0].Err
				}
				if err != nil {
					t.Fatal(err)
				}
				if database != 0 || strings.Contains(command, "XADD") {
					needs[fmt.Sprint(database, key)] = 2
				}
			}
			c.mustHaveFormat(slices.Max(slices.Collect(maps.Values(needs))))
		}
	})
}

// Migrated rows keep their version. Moved rows are ordinary rows once the move has finished.
func TestBackup_OlderCaller_AfterAMigration(t *testing.T) {
	for needed, release := range map[int]*purses{1: renamedPurses(), 2: migratedPurses(toCents)} {
		inBubble(t, func(t *testing.T) {
			c := startPurses(t, 1, 10, nil)
			defer c.close()
			c.mustHaveFormat(1)
			c.replace(0, nextRelease(release))
			c.mustHaveFormat(needed)
		})
	}
}

func TestBackup_OlderCaller_RestoresAtTheLevelOfTheCluster(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 1)
		defer c.close()
		c.inc(0, "hits")
		backup, err := c.backupFor(1)
		if err != nil {
			t.Fatal(err)
		}
		c.inc(0, "hits")
		withLog := bytes.NewBuffer(bytes.Clone(backup))
		if err := c.nodes[0].ArchiveLog(t.Context(), withLog, mustVerify(t, backup).Index+1, c.nodes[0].Status(t.Context()).AppliedIndex); err != nil {
			t.Fatal(err)
		}
		again := restored(t, 1, withLog.Bytes())
		defer again.close()
		again.start(0)
		again.ready()
		if hits, reached := again.read(0, "hits"), again.nodes[0].Status(t.Context()).Level; hits != 2 || reached != level.Max {
			t.Errorf("the restored cluster has %d hits at level %d", hits, reached)
		}

		// A restore replaces the header of the snapshot with its checksum, which must not hide damage.
		backup[bytes.Index(backup, []byte("QRTSNAP"))+40] ^= 1
		if _, err := node.Restore(kv.Service, newCluster(t, 1).config(0), bytes.NewReader(backup)); err == nil || !strings.Contains(err.Error(), "checksum") {
			t.Errorf("the restore of a damaged backup returns %v", err)
		}
	})
}
