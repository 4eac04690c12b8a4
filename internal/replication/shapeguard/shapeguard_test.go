package shapeguard_test

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/replication/inflight"
	"github.com/quorate/quorate/internal/replication/localdata"
	"github.com/quorate/quorate/internal/replication/shapeguard"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/sys/platform"
	"github.com/quorate/quorate/internal/test/memnet"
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

// A leader that is closing sends no record, which does not show that the joining node can read its data.
func TestGuard_CheckLeader_FailsWithoutTheRecord(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New()
		open := func(host string) (*transport.Transport, transport.Member) {
			self := transport.Member{ID: transport.NewNodeID(), Addr: host + ":1"}
			listener, err := network.Listen(self.Addr)
			if err != nil {
				t.Fatal(err)
			}
			identify := func() (transport.ClusterID, transport.Member) { return transport.ClusterID{}, self }
			port := transport.New(transport.Config{Listener: listener, Dial: network.Host(host).Dial, Self: identify})
			t.Cleanup(func() { port.Close() })
			return port, self
		}
		calls := inflight.New(t.Context())
		calls.Wait(t.Context()) // it now refuses new calls
		guard := shapeguard.New(nil, calls, slog.New(slog.DiscardHandler))
		port, leader := open("leader")
		guard.Serve(port)
		port.Start()
		joining, _ := open("joining")
		err := guard.CheckLeader(t.Context(), joining, leader)
		if _, refused := errors.AsType[*transport.RemoteError](err); !refused || errors.Is(err, statemachine.ErrShape) {
			t.Errorf("got %v, want a refusal that the node retries", err)
		}
	})
}
