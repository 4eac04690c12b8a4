package node_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"syscall"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/values"
)

// A disk of 100 MB is filled with copies of one value. Deleting everything makes room again.
func TestNode_SmallDisk(t *testing.T) {
	testkit.Long(t)
	dir := t.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=100m"); err != nil {
		testkit.SkipMissing(t, "a small file system cannot be mounted: %v", err)
	}
	t.Cleanup(func() {
		if err := syscall.Unmount(dir, syscall.MNT_DETACH); err != nil {
			t.Error(err)
		}
	})
	config := node.Config{Dir: dir + "/data", Peer: "127.0.0.1:0", Advertise: "127.0.0.1:1", Alone: true}
	n, err := node.Open(t.Context(), kv.Service, config)
	if err != nil {
		t.Fatal(err)
	}
	value := make([]byte, 1<<20-100)
	_, _ = rand.NewChaCha8([32]byte{}).Read(value)                 // it never fails
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute) // space is reclaimed while calls wait
	defer cancel()
	put := func(key string, value values.Value) error {
		_, err := quorate.Do(ctx, n, kv.Put{Key: kv.Key(key), Value: value})
		return err
	}
	if err := put("0", values.Bytes(value)); err != nil {
		t.Fatal(err)
	}
	copies := 0
	for refused := 0; refused < 3; {
		patience, cancel := context.WithTimeout(ctx, time.Second) // a refused call is retried
		_, err := quorate.Do(patience, n, kv.Copy{Key: "0", To: kv.Key(fmt.Sprint(copies + 1))})
		cancel()
		switch quorate.CodeOf(err) {
		case "":
			copies++
		case quorate.CodeOverloaded, quorate.CodeUnavailable:
			refused++
			time.Sleep(time.Second) // space may be reclaimed meanwhile
		default:
			t.Fatalf("after %d copies: %v", copies, err)
		}
		if copies > 100 {
			t.Fatal("the disk holds more than its size")
		}
	}
	if copies < 20 {
		t.Errorf("only %d copies of 1 MiB fit a disk of 100 MB", copies)
	}
	// A start works too.
	if err := n.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	if n, err = node.Open(t.Context(), kv.Service, config); err != nil {
		t.Fatal(err)
	}
	for flush := (kv.Flush{}); ; {
		flushed, err := quorate.Do(ctx, n, flush)
		if err != nil {
			t.Fatal(err)
		}
		if !flushed.More {
			break
		}
		flush.After = &flushed.Next
	}
	for i := range 1000 {
		if err := put(fmt.Sprint(i), values.Int(1)); err != nil {
			t.Fatalf("write %d after all keys were deleted: %v", i, err)
		}
	}
	if err := n.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
}
