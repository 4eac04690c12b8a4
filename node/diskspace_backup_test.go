package node_test

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/kv"
)

// stateBytes returns the size of the files of a node's state.
func (c *spaceCluster) stateBytes(i int) (bytes int64) {
	names, _ := c.disk(i).List("data") // an error shows as an empty state
	for _, name := range names {
		if strings.HasPrefix(name, "state-") {
			bytes += c.disk(i).used("data/" + name)
		}
	}
	return bytes
}

func TestSpace_DeletedDuringABackup(t *testing.T) {
	const deletedBytes = 6 * mib
	inSpaceCluster(t, func(t *testing.T, c *spaceCluster, leader, _, _ int) {
		c.grow(leader, deletedBytes)
		// With many small keys between the large ones, Pebble does not rewrite a table for its tombstones.
		err := c.nodes[leader].Update(t.Context(), func(tx *quorate.Tx) (err error) {
			for n := 0; n < 50*c.keys && err == nil; n++ {
				_, err = kv.Inc{Key: kv.Key(fmt.Sprint("k", n/50, "/", n%50))}.Apply(tx)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		r, w := io.Pipe()
		defer r.Close()
		go func() { w.CloseWithError(c.nodes[leader].Backup(t.Context(), w)) }()
		if _, err := io.CopyN(io.Discard, r, bulkBytes); err != nil {
			t.Fatal(err)
		}
		c.deleteAll(leader)
		time.Sleep(10 * time.Second)
		if size := c.stateBytes(leader); size < deletedBytes {
			t.Fatalf("the state has only %d bytes during the backup", size)
		}
		if _, err := io.Copy(io.Discard, r); err != nil {
			t.Fatal(err)
		}
		time.Sleep(15 * time.Second)
		if size := c.stateBytes(leader); size > mib {
			t.Errorf("the state has %d bytes after the backup", size)
		}
		c.converged()
	})
}
