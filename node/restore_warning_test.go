package node_test

import (
	"bytes"
	"io"
	"log"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/base/inner"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
)

type suspectBackup struct{ io.Reader }

func (suspectBackup) Warning() string { return "the backup is suspect" }

// The patch of a damaged leader does not fit a sound backup. A program without a log must learn that the edit is missing.
func TestRestore_WithoutALog_WarnsOnTheDefaultLog(t *testing.T) {
	var archive bytes.Buffer
	inFilledCluster(t, 2, onDemandOnly, func(c *cluster) {
		c.flip(0, "101")
		c.ready()
		c.makeLeader(0)
		archive.Write(c.mustBackup(1))
		first := mustVerify(t, archive.Bytes()).Index + 1
		c.appendToDoc(0, "a")
		time.Sleep(time.Second)
		if err := inner.Of(c.nodes[0]).ArchiveLog(c.t.Context(), &archive, first, c.nodes[0].Status(c.t.Context()).AppliedIndex); err != nil {
			c.t.Fatal(err)
		}
	})
	defer log.SetFlags(log.Flags())
	defer log.SetOutput(log.Writer())
	defer slog.SetDefault(slog.Default())
	for name, restore := range map[string]func(*testing.T, io.Reader) error{
		"Restore": func(_ *testing.T, r io.Reader) error {
			_, err := node.Restore(kv.Service, onDisk(vfs.NewMem()), r)
			return err
		},
		"ExportRows": func(_ *testing.T, r io.Reader) error {
			return node.ExportRows(kv.Service, onDisk(vfs.NewMem()), r, io.Discard)
		},
		"CheckBackup": func(t *testing.T, r io.Reader) error {
			_, err := node.CheckBackup(t.Context(), kv.Service, onDisk(vfs.NewMem()), r)
			return err
		},
		"Start": func(t *testing.T, r io.Reader) error {
			c := newCluster(t, 1)
			defer c.close()
			c.change = func(_ int, config *node.Config) {
				config.Log, config.Restore = nil, func() (io.ReadCloser, error) {
					return struct {
						suspectBackup
						io.Closer
					}{r.(suspectBackup), io.NopCloser(nil)}, nil
				}
			}
			c.start(0)
			c.ready()
			return nil
		},
	} {
		inBubble(t, func(t *testing.T) {
			var lines testkit.Buffer
			slog.SetDefault(slog.New(slog.NewTextHandler(&lines, nil)))
			err := restore(t, suspectBackup{bytes.NewReader(archive.Bytes())})
			if text := lines.String(); err != nil || !strings.Contains(text, "table=kv") || !strings.Contains(text, "is suspect") {
				t.Errorf("%s returns %v, and logs %q", name, err, text)
			}
		})
	}
}
