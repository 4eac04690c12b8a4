package shapeguard_test

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/replication/inflight"
	"github.com/quorate/quorate/internal/replication/localdata"
	"github.com/quorate/quorate/internal/replication/shapeguard"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/sys/platform"
)

func TestGuard_Run_StopsAReleaseThatWouldMisread(t *testing.T) {
	accounts := quorate.NewTable[string, int64]("accounts")
	writer, misreader := quorate.Define("bank", accounts), quorate.Define("bank", quorate.NewTable[string, string]("accounts"))
	config := localdata.Config{
		Group: 1, Service: writer, Dir: "data", CallTimeout: time.Minute,
		Platform: platform.Platform{FS: vfs.NewMem(), SegmentBytes: 64 << 10}.WithDefaults(),
	}
	err := localdata.Use(config, func(d *localdata.Data) error {
		store := func(tx *quorate.Tx) error {
			accounts.Put(tx, "a", 100)
			return nil
		}
		snapshot, err := d.Load(0, 1, func() (func(*quorate.Tx) error, bool) { return store, false })
		if err != nil {
			return err
		}
		return snapshot.Close()
	})
	if err != nil {
		t.Fatal(err)
	}
	for release, want := range map[*quorate.Service]error{writer: nil, misreader: statemachine.ErrShape} {
		config.Service = release
		ctx, cancel := context.WithCancel(t.Context())
		succeedAndEnd := func() error { cancel(); return nil }
		err := localdata.Use(config, func(d *localdata.Data) error {
			guard := shapeguard.New(d.Machine, inflight.New(ctx), slog.New(slog.DiscardHandler))
			return guard.Run(ctx, succeedAndEnd, func(context.Context) error { return succeedAndEnd() })
		})
		if !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
}
