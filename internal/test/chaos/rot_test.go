//go:build long

package chaos

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"

	"github.com/quorate/quorate/internal/test/testkit"
)

// rot is the bytes that the tests write over those of a file.
var rot = []byte("\xde\xadROT\xff")

// fileKind is a kind of file in a data directory.
type fileKind struct {
	// name is a part of the file's name, which the cause of a repair contains.
	name string
	// pattern matches the files, relative to the data directory.
	pattern string
	// text is overwritten in each file that has it. If it is empty, the bytes at offset are overwritten in the last file.
	text   string
	offset int
	// transient is true for a file that the node replaces more often than it verifies it, so no repair is reported.
	transient bool
}

var (
	tableFile    = fileKind{name: ".sst", pattern: "state-*/*.sst", text: coldValue(coldKeys / 2)[2000:2032]}
	manifestFile = fileKind{name: "MANIFEST", pattern: "state-*/MANIFEST-*", offset: 20}
	identityFile = fileKind{name: "node.json", pattern: "node.json", offset: 40}
	// smallFiles has the files that a running node writes again from memory.
	smallFiles = []fileKind{
		identityFile,
		{name: "OPTIONS", pattern: "state-*/OPTIONS-*", offset: 20},
		{name: "vote", pattern: "wal/vote", offset: 32},
		{name: "snapshot", pattern: "snapshot", offset: 20},
		{name: "members.json", pattern: "members.json", offset: 20},
		{name: "logtime", pattern: "logtime", offset: 8},
		{name: "integrity.json", pattern: "integrity.json", offset: 20, transient: true},
	}
)

// logFile is the segment of the log that has a text.
func logFile(text string) fileKind { return fileKind{name: ".wal", pattern: "wal/*.wal", text: text} }

// coldKeys is the number of values that no client reads, so that only a check of the node can find their damage.
const coldKeys = 64

// coldValue returns 4 KiB of text without repetitions, which a table therefore stores literally.
func coldValue(key int) string {
	random := make([]byte, 2<<10)
	_, _ = rand.NewChaCha8([32]byte{byte(key)}).Read(random) // never fails
	return hex.EncodeToString(random)
}

func (c *cluster) putColdValues() {
	c.t.Helper()
	for key := range coldKeys {
		c.putText(fmt.Sprint("cold-", key), coldValue(key))
	}
}

func (c *cluster) putText(key, text string) {
	c.t.Helper()
	put := call{path: "/v1/put", body: fmt.Sprintf(`{"key":%q,"value":%q}`, key, text)}
	if a, out := c.postUntilAnswered(c.http, c.leader(), put); out != acknowledged {
		c.t.Fatalf("put %s: %v", key, a)
	}
}

// spot is a position in a file.
type spot struct {
	path   string
	offset int64
}

// paths returns the files and folders of a node that match a pattern.
func (c *cluster) paths(i int, pattern string) []string {
	c.t.Helper()
	dir := c.nodes[i].config.Dir
	paths, err := fs.Glob(os.DirFS(dir), pattern)
	c.must(err)
	for k, path := range paths {
		paths[k] = filepath.Join(dir, path)
	}
	return paths
}

// findSpots waits until a node has a file of a kind, and returns where to overwrite it.
func (c *cluster) findSpots(i int, kind fileKind) (spots []spot) {
	c.t.Helper()
	testkit.WaitFor(c.t, fmt.Sprintf("node %d has a file %s", i, kind.pattern), func() error {
		for _, path := range c.paths(i, kind.pattern) {
			content, _ := os.ReadFile(path) // the node may have removed it
			if kind.text == "" && len(content) >= kind.offset+len(rot) {
				spots = []spot{{path, int64(kind.offset)}}
			} else if at := bytes.Index(content, []byte(kind.text)); kind.text != "" && at >= 0 {
				spots = append(spots, spot{path, int64(at)})
			}
		}
		if len(spots) == 0 {
			return errors.New("no file has the bytes to overwrite")
		}
		return nil
	})
	return spots
}

// overwrite damages the files of a kind in place.
func (c *cluster) overwrite(i int, kind fileKind) []spot {
	c.t.Helper()
	spots := c.findSpots(i, kind)
	for _, s := range spots {
		file, err := os.OpenFile(s.path, os.O_WRONLY, 0)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		c.must(err)
		_, err = file.WriteAt(rot, s.offset)
		c.must(errors.Join(err, file.Sync(), file.Close()))
	}
	return spots
}

// isRotten reports whether the file still exists and has the overwritten bytes.
func (s spot) isRotten() bool {
	file, err := os.Open(s.path)
	if err != nil {
		return false
	}
	defer file.Close()
	found := make([]byte, len(rot))
	n, _ := file.ReadAt(found, s.offset) // a file that is shorter now does not have them
	return bytes.Equal(found[:n], rot)
}

// waitRotGone waits until no file has the overwritten bytes.
func (c *cluster) waitRotGone(spots []spot) {
	c.t.Helper()
	testkit.WaitFor(c.t, "the damaged files are replaced", func() error {
		if k := slices.IndexFunc(spots, spot.isRotten); k >= 0 {
			return fmt.Errorf("%s is still damaged at offset %d", spots[k].path, spots[k].offset)
		}
		return nil
	})
}
