package node

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal"
	"github.com/quorate/quorate/internal/raftgroup"
	"github.com/quorate/quorate/internal/replica"
	"github.com/quorate/quorate/internal/transport"
)

// ExportRows writes all rows in a backup to w, each as a line of JSON, in the order of the tables and their keys:
//
//	{"revision":1846,"lineage":[{"cluster":"875a…","term":2,"index":1851,"when":"2026-12-21T20:04:21Z"}]}
//	{"table":"accounts","key":"ann","row":{"owner":"Ann","balance":300},"expires":"2026-12-24T18:00:00Z"}
//
// The first line has the revision of the backup. The new cluster goes on with higher ones, because rows may
// contain revisions, such as fencing tokens. The lineage becomes that of the new cluster, so that clients follow
// it. Keys and rows are as in the arguments of operations. What JSON
// cannot express exactly is stored_key or stored_row, in base64, and so is a table that the service does not have.
// Rows are converted by the migrations of the service. Restore makes a new cluster of such lines, which may have
// been edited, or written by another program.
//
// The directory of the configuration must be empty. It holds the whole state meanwhile, and can be deleted then.
func ExportRows(service *quorate.Service, config Config, backup io.Reader, w io.Writer) error {
	return inNewDirectory(service, config, func(_ Config, dir *directory, r *replica.Replica) error {
		info, lineage, err := restoreState(dir, r, backup)
		if err != nil {
			return err
		}
		if err := r.CheckShapes(false); err != nil {
			return err
		}
		out := bufio.NewWriter(w)
		if err := json.NewEncoder(out).Encode(rowsHeader{info.Revision, lineage}); err != nil {
			return err
		}
		err = r.ReadRestored(func(view *quorate.View) error {
			return internal.ExportRows(view, func(line []byte) error {
				_, err := out.Write(line)
				return err
			})
		})
		return errors.Join(err, out.Flush())
	})
}

// rowsHeader is the first line of exported rows. Release 6dd6c22 requires that it begins with the revision.
type rowsHeader struct {
	Revision uint64     `json:"revision"`
	Lineage  []Ancestor `json:"lineage,omitempty"`
}

// check returns an error for a header that no cluster can continue from.
func (h *rowsHeader) check() error {
	if h.Revision > raftgroup.RevisionMax {
		return fmt.Errorf("the revision %d is over the limit of %d, which keeps revisions exact in JSON", h.Revision, uint64(raftgroup.RevisionMax))
	}
	if len(h.Lineage) > lineageMax {
		return fmt.Errorf("%d ancestors are over the limit of %d", len(h.Lineage), lineageMax)
	}
	for _, a := range h.Lineage {
		if _, err := transport.ParseClusterID(a.Cluster); err != nil {
			return fmt.Errorf("lineage: %w", err)
		}
		if a.Term > raftgroup.TermMax {
			return fmt.Errorf("lineage: the term %d is over the limit of %d", a.Term, uint64(raftgroup.TermMax))
		}
	}
	return nil
}

const (
	// loadRowsMax is how many rows are stored in one transaction, and loadBytesMax after how many bytes of JSON
	// it ends.
	loadRowsMax, loadBytesMax = 1024, 256 << 10
	// lineBytesMax bounds a line: a row of 1 MiB takes up to six times as much with escapes.
	lineBytesMax = 8 << 20
)

// loadedRows is exported rows as a state.
type loadedRows struct {
	state   io.ReadCloser
	count   uint64
	lineage []Ancestor // of a cluster with that state
}

// loadRows stores exported rows in the empty state of a replica.
func loadRows(r *replica.Replica, from io.Reader) (loaded loadedRows, err error) {
	lines := &lineReader{Scanner: bufio.NewScanner(from)}
	lines.Buffer(nil, lineBytesMax)
	header, err := lines.header()
	if err != nil {
		return loaded, err
	}
	term := uint64(1)
	loaded.lineage = header.Lineage
	if len(loaded.lineage) > 0 {
		parent := &loaded.lineage[len(loaded.lineage)-1]
		parent.Rows, parent.Recovered = true, false
		term = max(term, parent.Term)
	}
	loaded.state, err = r.Load(header.Revision, term, func(tx *quorate.Tx) (more bool, err error) {
		for rows, size := 0, 0; rows < loadRowsMax && size < loadBytesMax; rows++ {
			line, err := lines.next()
			if line == nil || err != nil {
				return false, err
			}
			if err := internal.ImportRow(tx, line); err != nil {
				return false, fmt.Errorf("line %d: %v", lines.number, err) // a reply would keep only a wrapped *quorate.Error
			}
			loaded.count++
			size += len(line)
		}
		return true, nil
	})
	return loaded, err
}

// lineReader reads lines that are not empty.
type lineReader struct {
	*bufio.Scanner
	number int
	again  bool // next returns the same line again
}

// next returns the next line, nil at the end.
func (l *lineReader) next() ([]byte, error) {
	for l.again || l.Scan() {
		if !l.again {
			l.number++
		}
		l.again = false
		if line := bytes.TrimSpace(l.Bytes()); len(line) > 0 {
			return line, nil
		}
	}
	if err := l.Err(); err != nil {
		return nil, fmt.Errorf("line %d: %w", l.number+1, err)
	}
	return nil, nil
}

// header returns the header in the first line. Rows from elsewhere need none.
func (l *lineReader) header() (h rowsHeader, err error) {
	line, err := l.next()
	if !bytes.HasPrefix(line, []byte(`{"revision":`)) {
		l.again = line != nil
		return h, err
	}
	err = json.Unmarshal(line, &h)
	if err == nil {
		err = h.check()
	}
	if err != nil {
		return h, fmt.Errorf("line %d: %w", l.number, err)
	}
	return h, nil
}
