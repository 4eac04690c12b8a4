package recorded_test

import (
	"archive/zip"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/backup"
	"github.com/quorate/quorate/internal/sys/platform"
	"github.com/quorate/quorate/internal/test/memnet"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/node"
)

// firstLevel is the level of v0.7.0, the first release with a recording.
const firstLevel = 5

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func recordingOf(r testkit.Release) string { return filepath.Join("testdata", r.Name+".zip") }

func nameOf(member int) string { return fmt.Sprint("n", member) }

func peerOf(member int) string { return fmt.Sprintf("127.0.0.%d:7302", member+1) }

// recording is an unpacked recording, and a network for its nodes.
type recording struct {
	dir     string
	age     time.Duration
	network *memnet.Network
}

func unpack(t *testing.T, r testkit.Release) recording {
	dir := t.TempDir()
	archive, err := zip.OpenReader(recordingOf(r))
	must(t, err)
	must(t, errors.Join(os.CopyFS(dir, archive), archive.Close()))
	file, err := os.Open(filepath.Join(dir, "backup.qbk"))
	must(t, err)
	defer file.Close()
	info, err := node.VerifyBackup(file)
	must(t, err)
	return recording{dir: dir, age: time.Since(info.MadeAt), network: memnet.New()}
}

// config returns the settings of a member. Its clock is that of the recording, because replies are kept for an hour.
func (r recording) config(member int, dir string) node.Config {
	config := node.Config{
		Name: nameOf(member), Dir: dir, Peer: peerOf(member), CallTimeout: testkit.Timeout, Log: slog.New(slog.DiscardHandler),
		ElectionTimeout: 300 * time.Millisecond, Listen: r.network.Listen, Dial: r.network.Host(fmt.Sprint("127.0.0.", member+1)).Dial,
	}
	return platform.With(config, platform.Platform{Now: func() time.Time { return time.Now().Add(-r.age) }, SegmentBytes: 1 << 20})
}

func start(t *testing.T, config node.Config) *node.Node {
	n, err := node.Start(catalog, config)
	must(t, err)
	t.Cleanup(func() { must(t, n.Close(context.Background())) })
	return n
}

func TestDataDirectories_Open(t *testing.T) {
	testkit.ForReleases(t, firstLevel, func(t *testing.T, release testkit.Release) {
		r := unpack(t, release)
		var nodes []*node.Node
		for i := range members {
			config := r.config(i, filepath.Join(r.dir, "data", nameOf(i)))
			config.Join = []string{peerOf(0), peerOf(1), peerOf(2)}
			nodes = append(nodes, start(t, config))
		}
		for _, n := range nodes {
			mustHaveProducts(t, n, batches*batchCount)
		}
		status := nodes[0].Status(testkit.Context(t))
		isMisplaced := func(m node.Member) bool { return m.NeverVote || m.Voter != (m.Name != nameOf(voters)) }
		if len(status.Members) != members || slices.ContainsFunc(status.Members, isMisplaced) || status.Level != release.Level {
			t.Errorf("want three voters and a standby at level %d; got level %d and %+v", release.Level, status.Level, status.Members)
		}
		mustKnowCalls(t, nodes[voters])
		mustTakeWrites(t, nodes[voters])
	})
}

func TestCopies_Restore(t *testing.T) {
	testkit.ForReleases(t, firstLevel, func(t *testing.T, release testkit.Release) {
		for _, name := range []string{"backup.qbk", "backups", "rows.jsonl"} {
			t.Run(name, func(t *testing.T) {
				r := unpack(t, release)
				config := r.config(0, t.TempDir())
				config.Alone = true
				source := openCopy(t, filepath.Join(r.dir, name))
				_, err := node.Restore(catalog, config, source)
				must(t, errors.Join(err, source.Close()))
				n := start(t, config)
				mustHaveProducts(t, n, batches*batchCount)
				if name != "rows.jsonl" { // an export has no cached replies
					mustKnowCalls(t, n)
				}
				mustTakeWrites(t, n)
			})
		}
	})
}

// openCopy opens a file, or the newest state in a folder of scheduled backups.
func openCopy(t *testing.T, path string) io.ReadCloser {
	if filepath.Ext(path) == "" {
		newest, err := backup.OpenAt(t.Context(), backup.Dir(path), catalog.Name(), backup.Point{})
		must(t, err)
		return newest
	}
	file, err := os.Open(path)
	must(t, err)
	return file
}

// mustKnowCalls checks that the id of a recorded call is still taken by that call.
func mustKnowCalls(t *testing.T, n *node.Node) {
	t.Helper()
	id := quorate.Once(quorate.CallID(batchID(batches - 1)))
	if got, err := quorate.Do(testkit.Context(t), n, stock{(batches - 1) * batchCount, batchCount}, id); got != batchCount || err != nil {
		t.Errorf("the retry gets %d, %v", got, err)
	}
	if _, err := quorate.Do(testkit.Context(t), n, stock{0, 1}, id); quorate.CodeOf(err) != quorate.CodeIDReused {
		t.Errorf("another call under the id gets %v", err)
	}
}

// mustTakeWrites checks that the stored indexes and totals follow new writes, also those that replace rows.
func mustTakeWrites(t *testing.T, n *node.Node) {
	t.Helper()
	_, err := quorate.Do(testkit.Context(t), n, stock{(batches - 1) * batchCount, 2 * batchCount})
	must(t, err)
	mustHaveProducts(t, n, (batches+1)*batchCount)
}

// mustHaveProducts compares the rows, both indexes and the totals with what the first products must give.
func mustHaveProducts(t *testing.T, n *node.Node, count int64) {
	t.Helper()
	rows, labeled, totals := map[int64]product{}, map[string][]int64{}, map[string]quorate.Total{}
	for id := range count {
		p := productOf(id)
		rows[id] = p
		for _, label := range slices.Compact(slices.Sorted(slices.Values(p.Labels))) {
			labeled[label] = append(labeled[label], id)
		}
		if total := totals[p.Shelf]; p.Cents != 0 {
			totals[p.Shelf] = quorate.Total{Count: total.Count + 1, Sum: total.Sum + p.Cents}
		}
	}
	testkit.WaitFor(t, "the indexes are ready", func() error {
		return n.View(testkit.Context(t), func(view *quorate.View) error {
			if !byLabel.Ready(view) || !byCode.Ready(view) || !byShelf.Ready(view) {
				return errors.New("they are being filled")
			}
			if got := maps.Collect(products.Range(view)); !reflect.DeepEqual(got, rows) {
				t.Errorf("stored data has changed: %d rows, the first of which is %+v", len(got), got[0])
			}
			gotLabeled, gotTotals := map[string][]int64{}, map[string]quorate.Total{}
			for id, label := range byLabel.Keys(view) {
				gotLabeled[label] = append(gotLabeled[label], id)
			}
			for shelf, total := range byShelf.Range(view) {
				gotTotals[shelf] = total
			}
			if !reflect.DeepEqual(gotLabeled, labeled) || !maps.Equal(gotTotals, totals) {
				t.Errorf("stored data has changed: the labels are %v, and the totals %v", gotLabeled, gotTotals)
			}
			for id := range count {
				if got, _, ok := byCode.Get(view, -id-1); !ok || got != id {
					t.Errorf("stored data has changed: the second code of product %d leads to %d, %t", id, got, ok)
				}
			}
			return nil
		})
	})
}
