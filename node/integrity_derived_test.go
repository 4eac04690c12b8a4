package node_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/types/index"
	"github.com/quorate/quorate/node"
)

// wordBook has one row, with an index of its words and the total of its length.
type wordBook struct {
	lines  quorate.Table[int, string]
	byWord quorate.Index[string, int, string]
	length quorate.Totals[string]
}

const wordBookLine = "balance=100 due" // cluster.rewrite looks for the first word

func firstEntry(tx *quorate.Tx, name string) []byte {
	state, _ := bridge.StateOf(tx)
	for key := range state.Scan([]byte(index.ID{Table: "lines", Name: name}.Entries()), nil) {
		return bytes.Clone(key)
	}
	return nil
}

// forEachDerivedKind runs f on a cluster that node 0 leads. key is an entry or a group of the index with the name.
func forEachDerivedKind(t *testing.T, f func(c *cluster, b *wordBook, name string, key []byte)) {
	for _, name := range []string{"word", "length"} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				b := &wordBook{lines: quorate.NewTable[int, string]("lines")}
				b.byWord = quorate.NewMultiIndex(b.lines, "word", func(_ int, line string) []string { return strings.Fields(line) })
				b.length = quorate.NewTotals(b.lines, "length", func(_ int, line string) (string, int64, bool) { return "all", int64(len(line)), true })
				c := newCluster(t, 3)
				defer c.close()
				c.service = quorate.Define("book", b.byWord, b.length)
				c.change = func(i int, config *node.Config) {
					config.Name = host(i)
					onDemandOnly(i, config)
				}
				for i := range c.nodes {
					c.start(i)
				}
				c.ready()
				c.makeLeader(0)
				var key []byte
				err := c.nodes[0].Update(t.Context(), func(tx *quorate.Tx) error {
					b.lines.Put(tx, 1, wordBookLine)
					key = firstEntry(tx, name)
					return nil
				})
				if err != nil {
					t.Fatal(err)
				}
				c.converged()
				f(c, b, name, key)
			})
		})
	}
}

func TestIntegrity_Verify_CoversDerivedData(t *testing.T) {
	forEachDerivedKind(t, func(c *cluster, b *wordBook, _ string, key []byte) {
		ctx := c.t.Context()
		if found, err := c.nodes[0].Verify(ctx); err != nil || found.Err() != nil {
			c.t.Fatalf("Verify of a sound cluster: %v, %v", err, found.Err())
		}
		c.stop(2)
		c.rewrite(2, func(batch *storage.Batch, _ *storage.Meta, _, _ []byte) { batch.Delete(storage.Data, key) })
		c.start(2)
		c.ready()
		found, err := c.nodes[0].Verify(ctx)
		// The node itself may come to that conclusion only after Verify has ended.
		if want := "differs from the majority on n2"; err != nil || !strings.Contains(fmt.Sprint(found.Err()), want) {
			c.t.Fatalf("Verify has found %v (%v), want %q", found.Err(), err, want)
		}
		c.repaired(2, 1)
		err = c.nodes[2].View(ctx, func(view *quorate.View) error {
			if words, total := countWords(view, b), b.length.Get(view, "all"); words != 2 || total.Sum != int64(len(wordBookLine)) {
				return fmt.Errorf("the repaired node has %d words and the total %v", words, total)
			}
			return nil
		})
		if err != nil {
			c.t.Error(err)
		}
	})
}

func TestCheckBackup_CoversDerivedData(t *testing.T) {
	forEachDerivedKind(t, func(c *cluster, _ *wordBook, name string, key []byte) {
		ctx := c.t.Context()
		check := func() error {
			var backup bytes.Buffer
			if err := c.nodes[0].Backup(ctx, &backup); err != nil {
				c.t.Fatal(err)
			}
			_, err := node.CheckBackup(ctx, c.service, node.Config{Dir: c.t.TempDir(), Log: slog.New(slog.DiscardHandler)}, &backup)
			return err
		}
		if err := check(); err != nil {
			c.t.Fatalf("the check of a sound backup: %v", err)
		}
		err := c.nodes[0].Update(ctx, func(tx *quorate.Tx) error {
			state, _ := bridge.StateOf(tx)
			state.Delete(key)
			return nil
		})
		if err != nil {
			c.t.Fatal(err)
		}
		if err, want := check(), fmt.Sprintf("index %q does not match the rows", name); !strings.Contains(fmt.Sprint(err), want) {
			c.t.Errorf("the check says %v, want %q", err, want)
		}
	})
}

func countWords(view *quorate.View, b *wordBook) (words int) {
	for range b.byWord.Keys(view) {
		words++
	}
	return words
}
