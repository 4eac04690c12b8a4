package node_test

import (
	"bytes"
	"io"
	"log/slog"
	"strings"
	"testing"
	"time"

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
