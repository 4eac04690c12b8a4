package server_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/backup"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/quoratetest"
	"github.com/quorate/quorate/server"
)

// The backup has a hold that a trigger ends and a row that expires, both soon after it was made.
func TestFrozen_DoesNothingByItself(t *testing.T) {
	holds := quorate.NewTable[string, time.Time]("holds")
	var acted atomic.Int64
	byTime := quorate.NewIndex(holds, "by-time", func(_ string, until time.Time) (time.Time, bool) { return until, true })
	service := quorate.Define("app", holds, byTime,
		quorate.OnRestore("note", func(*quorate.Tx) error { acted.Add(1); return nil }),
		quorate.Trigger("expire", func(tx *quorate.Tx) error {
			until, held := holds.Get(tx, "seat")
			if held && !until.After(tx.Now()) {
				holds.Delete(tx, "seat")
				acted.Add(1)
			}
			return quorate.BlockedUntil(until, nil)
		}))
	var state bytes.Buffer
	var made time.Time
	synctest.Test(t, func(t *testing.T) { // in the year 2000
		c := quoratetest.NewCluster(t, service, 1)
		err := c.Update(t.Context(), func(tx *quorate.Tx) error {
			holds.Put(tx, "seat", tx.Now().Add(time.Minute+time.Millisecond))
			holds.PutWithExpiry(tx, "short", time.Time{}, tx.Now().Add(time.Minute+time.Millisecond))
			return nil
		})
		time.Sleep(time.Minute - time.Second)
		if made = time.Now(); errors.Join(err, c.Leader().Node().Backup(t.Context(), &state)) != nil {
			t.Fatal("no backup")
		}
	})
	read := func(db quorate.DB) (text string) {
		err := db.View(testkit.Context(t), func(view *quorate.View) error {
			if byTime.Count(view) != len(slices.Collect(holds.Keys(view))) {
				return errors.New("the index differs")
			}
			text = fmt.Sprint(slices.Collect(holds.Keys(view)), view.Now().Sub(made).Round(time.Second), acted.Load())
			return nil
		})
		return fmt.Sprint(text, " ", err)
	}
	const frozen = "[seat short] 0s 0 <nil>"

	backups := t.TempDir()
	s, err := server.New(service, server.Config{
		Node: node.Config{
			Dir: t.TempDir(), Peer: "127.0.0.1:0", Alone: true, Frozen: true,
			Restore: func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(state.Bytes())), nil },
		},
		Backups: backup.Schedule{Store: backup.Dir(backups)},
		Tasks:   []server.Task{func(context.Context, *node.Node) error { acted.Add(1); return nil }},
		OnStart: func(n *node.Node, _ map[string]string) {
			go n.RunOnLeader(t.Context(), func(context.Context, uint64) error { acted.Add(1); return nil })
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	stopped := make(chan error)
	go func() { stopped <- s.Run(ctx) }()
	read(s)
	time.Sleep(1100 * time.Millisecond) // a clock that ran would pass both times
	if err := s.Update(testkit.Context(t), func(tx *quorate.Tx) error { holds.Delete(tx, "other"); return nil }); err != nil {
		t.Error(err)
	}
	if got := read(s); got != frozen {
		t.Errorf("the frozen node has %s", got)
	}
	stop()
	if files, _ := os.ReadDir(backups); <-stopped != nil || len(files) > 0 {
		t.Errorf("the frozen node has failed, or has written %v", files)
	}

	path := filepath.Join(t.TempDir(), "prod.qbk")
	if err := os.WriteFile(path, state.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	local := quoratetest.OpenBackup(t, service, path)
	if got := read(local); got != frozen {
		t.Errorf("the opened backup has %s", got)
	}
	if local.Advance(2 * time.Second); read(local) != "[] 2s 1 <nil>" {
		t.Errorf("two seconds later it has %s", read(local))
	}
}
