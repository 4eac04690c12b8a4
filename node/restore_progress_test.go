package node_test

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/node"
)

func TestNode_Restore_LogsProgress(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		old := startCluster(t, 1)
		backup := old.mustBackup(0)
		old.close()

		c := newCluster(t, 1)
		defer c.close()
		var log testkit.Buffer
		r, w := io.Pipe()
		c.change = func(_ int, config *node.Config) {
			config.Log = slog.New(slog.NewTextHandler(&log, nil))
			config.Restore = func() (io.ReadCloser, error) { return r, nil }
		}
		c.start(0)
		w.Write(backup[:100])
		time.Sleep(15 * time.Second)
		io.Copy(w, bytes.NewReader(backup[100:]))
		w.Close()
		c.ready()
		time.Sleep(time.Minute)
		if text := log.String(); strings.Count(text, "restoring a backup") != 1 || !strings.Contains(text, "bytes=100 took=10s") {
			t.Errorf("the log is\n%s", text)
		}
	})
}

// The time limit of calls does not apply to the source of exported rows.
func TestNode_Restore_SlowRows(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1)
		defer c.close()
		r, w := io.Pipe()
		c.change = func(_ int, config *node.Config) {
			config.Log = slog.New(slog.DiscardHandler)
			config.Restore = func() (io.ReadCloser, error) { return r, nil }
		}
		c.startAs(0, plainRelease)
		for id := range 3 {
			fmt.Fprintf(w, `{"table":"citizens","key":%d,"row":{"city":"Rome"}}`+"\n", id)
			time.Sleep(time.Minute)
		}
		w.Close()
		c.ready()
		err := c.nodes[0].View(t.Context(), func(view *quorate.View) error {
			if ids := slices.Collect(plainCensus.rows.Keys(view)); len(ids) != 3 {
				t.Errorf("the rows are %d, want 3 rows", ids)
			}
			return nil
		})
		if err != nil {
			t.Error(err)
		}
	})
}
