package datadir_test

import (
	"errors"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/cluster/datadir"
	"github.com/quorate/quorate/internal/cluster/fatal"
	"github.com/quorate/quorate/internal/replication/localdata"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/sys/platform"
)

func dirOn(disk vfs.FS) *datadir.Dir {
	return datadir.At("data", platform.Platform{FS: disk, SegmentBytes: 64 << 10}.WithDefaults(), slog.New(slog.DiscardHandler))
}

// start opens a directory as a node does, applies a change to its identity, and closes it.
func start(disk vfs.FS, o datadir.Owner, change func(*datadir.Identity)) (*datadir.Identity, error) {
	d := dirOn(disk)
	if err := d.Open(); err != nil {
		return nil, err
	}
	if err := d.Identify(o); err != nil {
		return nil, err
	}
	err := localdata.Use(d.DataConfig(quorate.Define(o.Service), time.Minute), func(*localdata.Data) error {
		return errors.Join(d.Begin(), d.Update(change))
	})
	return d.Identity(), errors.Join(err, d.Close())
}

func TestDir_BelongsToOneNodeUntilItsRemoval(t *testing.T) {
	disk, owner, keep := vfs.NewMem(), datadir.Owner{Service: "bank", Advertise: "a:1"}, func(*datadir.Identity) {}
	first, err := start(disk, owner, func(id *datadir.Identity) { id.Cluster = transport.NewClusterID().String() })
	if err != nil {
		t.Fatal(err)
	}
	if _, err := start(disk, datadir.Owner{Service: "shop", Advertise: "a:1"}, keep); !errors.Is(err, fatal.ErrPermanent) {
		t.Errorf("another service: %v", err)
	}
	owner.Advertise = "b:1"
	moved, err := start(disk, owner, func(id *datadir.Identity) { id.Removed = true })
	if err != nil || moved.Node != first.Node || moved.Starts.Count != 2 || !moved.Moved || moved.MovedFrom != "a:1" {
		t.Fatalf("at another address: %+v, %v", moved, err)
	}
	owner.CheckRejoin = func(datadir.Identity) error { return fatal.ErrRemoved }
	if _, err := start(disk, owner, keep); !errors.Is(err, fatal.ErrRemoved) {
		t.Errorf("removed, and without an address to join: %v", err)
	}
	owner.CheckRejoin = func(datadir.Identity) error { return nil }
	if joining, err := start(disk, owner, keep); err != nil || joining.Node == first.Node || joining.Cluster != "" || joining.Seeks != first.Cluster {
		t.Errorf("removed, and with an address to join: %+v, %v", joining, err)
	}
	if _, err := disk.Stat("data/removed-" + string(first.Node) + "/" + datadir.IdentityFile); err != nil {
		t.Errorf("the old data was not set aside: %v", err)
	}
}

func TestDir_VerifyFiles_CoversFilesOfAnEarlierStart(t *testing.T) {
	for _, name := range []string{datadir.MembersFile, "logtime", "integrity.json"} {
		disk := vfs.NewMem()
		owner := datadir.Owner{Service: "bank", Advertise: "a:1"}
		_, err := start(disk, owner, func(*datadir.Identity) {})
		d, other := dirOn(disk), dirOn(disk)
		if err := errors.Join(err, other.Write(name, []byte("sound")), d.Open(), d.Identify(owner), d.Begin()); err != nil {
			t.Fatal(err)
		}
		_, err = d.Read(name, 100)
		if err := errors.Join(err, other.Write(name, []byte("round"))); err != nil {
			t.Fatal(err)
		}
		_, _ = d.Read(name, 100) // a later read must not make the damage the reference
		rewritten, err := d.VerifyFiles()
		if data, _ := other.Read(name, 100); err != nil || !slices.Equal(rewritten, []string{name}) || string(data) != "sound" {
			t.Errorf("%s has %q; rewritten: %v, %v", name, data, rewritten, err)
		}
	}
}
