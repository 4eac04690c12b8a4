package metrics_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/internal/base/inner"
	"github.com/quorate/quorate/internal/sys/platform"
	"github.com/quorate/quorate/internal/test/memnet"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/metrics"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/outbox"
)

// service is kv.Service with an outbox and a trigger, which fails while faults says so.
var (
	faults  = quorate.NewTable[string, bool]("faults")
	service = quorate.Define(kv.Service.Name(), kv.Service, faults, outbox.New[string]("mail"), quorate.Trigger("reaper", func(tx *quorate.Tx) error {
		if broken, _ := faults.Get(tx, "reaper"); broken {
			return errors.New("cannot reap")
		}
		return nil
	}))
)

func (m *machine) breakTrigger(ctx context.Context, broken bool) error {
	return m.Update(ctx, func(tx *quorate.Tx) error {
		faults.Put(tx, "reaper", broken)
		return nil
	})
}

// machine is a node whose disk, clock, backups and certificate can go wrong.
type machine struct {
	*node.Node
	name    string
	network *memnet.Network
	api     *httpapi.Server
	disk    *vfs.MemFS
	// syncDelay, clockOffset and certificateAge are durations.
	syncDelay, clockOffset, certificateAge atomic.Int64
	// backups is the result of Config.Backups. If it is nil, they are up to date.
	backups atomic.Pointer[node.BackupStatus]
}

// startMachine starts a node, which is alone if it has none to join.
func startMachine(t *testing.T, network *memnet.Network, name string, join []string, change ...func(*node.Config)) *machine {
	t.Helper()
	m := &machine{name: name, network: network, disk: vfs.NewMem()}
	m.disk.TestingSetDiskUsage(vfs.DiskUsage{TotalBytes: 100e9, AvailBytes: 90e9})
	config := platform.With(node.Config{
		Dir: "data", Name: name, Peer: name + ":7302", Join: join, Alone: join == nil, Listen: network.Listen, Dial: network.Host(name).Dial,
		Backups: func() node.BackupStatus {
			return *cmp.Or(m.backups.Load(), &node.BackupStatus{Last: time.Now(), Archived: time.Now()})
		},
	}, platform.Platform{
		SegmentBytes: 128 << 10,
		Now:          func() time.Time { return time.Now().Add(time.Duration(m.clockOffset.Load())) },
		FS: errorfs.Wrap(m.disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpFileSyncData && strings.HasSuffix(op.Path, ".wal") {
				time.Sleep(time.Duration(m.syncDelay.Load()))
			}
			return nil
		})),
	})
	for _, f := range change {
		f(&config)
	}
	var err error
	if m.Node, err = node.Start(service, config); err != nil {
		t.Fatal(err)
	}
	m.api = httpapi.New(httpapi.Config{Executor: m.Node, Routes: map[string]http.Handler{"GET /metrics": metrics.Handler(metrics.Config{
		Node: m.Node, Version: "test", Connections: map[string]func() int{"http": func() int { return m.api.Connections() }},
		Certificates: map[string]func() time.Time{"api": func() time.Time { return time.Now().AddDate(0, 3, 0).Add(-time.Duration(m.certificateAge.Load())) }},
	})}})
	t.Cleanup(m.stop)
	return m
}

func (m *machine) stop() {
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	_, _ = m.api.Shutdown(ended), m.Close(ended)
}

// onlyN2BacksUp takes the schedule from all nodes but n2.
func onlyN2BacksUp(c *node.Config) {
	if c.Name != "n2" {
		c.Backups = nil
	}
}

// startCluster starts three nodes, and returns the leader first.
func startCluster(t *testing.T, change ...func(*node.Config)) (machines []*machine) {
	t.Helper()
	network := memnet.New()
	for i := range 3 {
		machines = append(machines, startMachine(t, network, fmt.Sprint("n", i+1), []string{"n1:7302", "n2:7302", "n3:7302"}, change...))
	}
	if _, err := inner.Of(machines[0].Node).InitAtOnce(t.Context(), node.InitOptions{}); err != nil {
		t.Fatal(err)
	}
	for _, m := range machines {
		if err := m.Ready(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if err := machines[0].MakeLeader(t.Context(), "n1"); err != nil {
		t.Fatal(err)
	}
	return machines
}

func readFile(t *testing.T, name string) string {
	t.Helper()
	content, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}
