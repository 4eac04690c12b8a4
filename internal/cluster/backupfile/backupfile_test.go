package backupfile_test

import (
	"bytes"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/cluster/backupfile"
	"github.com/quorate/quorate/internal/cluster/datadir"
	"github.com/quorate/quorate/internal/replication/localdata"
	"github.com/quorate/quorate/internal/sys/platform"
)

// smallBackup returns the backup of a service with one row.
func smallBackup(t *testing.T) []byte {
	accounts := quorate.NewTable[string, int64]("accounts")
	config := localdata.Config{
		Group: datadir.Group, Service: quorate.Define("bank", accounts), Dir: "data", CallTimeout: time.Minute,
		Platform: platform.Platform{FS: vfs.NewMem(), SegmentBytes: 64 << 10}.WithDefaults(),
	}
	var backup bytes.Buffer
	err := localdata.Use(config, func(d *localdata.Data) error {
		store := func(tx *quorate.Tx) error {
			accounts.Put(tx, "a", 100)
			return nil
		}
		snapshot, err := d.Load(0, 1, func() (func(*quorate.Tx) error, bool) { return store, false })
		if err != nil {
			return err
		}
		defer snapshot.Close()
		header := backupfile.Header{Info: backupfile.Info{Service: "bank"}}
		return backupfile.Write(t.Context(), &backup, header, snapshot)
	})
	if err != nil {
		t.Fatal(err)
	}
	return backup.Bytes()
}

func TestVerify_CoversEveryByte(t *testing.T) {
	backup := smallBackup(t)
	if info, err := backupfile.Verify(bytes.NewReader(backup)); err != nil || info.Service != "bank" || info.Index != 3 {
		t.Fatalf("the sound backup: %+v, %v", info, err)
	}
	for i := range backup {
		if _, err := backupfile.Verify(bytes.NewReader(backup[:i])); err == nil {
			t.Errorf("the first %d of %d bytes pass", i, len(backup))
		}
		flipped := bytes.Clone(backup)
		flipped[i] ^= 1
		if _, err := backupfile.Verify(bytes.NewReader(flipped)); err == nil {
			t.Errorf("a flipped bit in byte %d passes", i)
		}
	}
}
