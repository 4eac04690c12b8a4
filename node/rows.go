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
	"github.com/quorate/quorate/internal/replica"
)

// ExportRows writes all rows in a backup to w, each as a line of JSON, in the order of the tables and their keys:
//
//	{"revision":1846}
//	{"table":"accounts","key":"ann","row":{"owner":"Ann","balance":300},"expires":"2026-12-24T18:00:00Z"}
//
// The first line has the revision of the backup. The new cluster goes on with higher ones, because rows may
// contain revisions, such as fencing tokens. Keys and rows are as in the arguments of operations. What JSON
// cannot express exactly is stored_key or stored_row, in base64, and so is a table that the service does not have.
// Rows are converted by the migrations of the service. Restore makes a new cluster of such lines, which may have
// been edited, or written by another program.
//
// The directory of the configuration must be empty. It holds the whole state meanwhile, and can be deleted then.
func ExportRows(service *quorate.Service, config Config, backup io.Reader, w io.Writer) error {
	return inNewDirectory(service, config, func(_ Config, dir *directory, r *replica.Replica) error {
		_, state, _, err := restoreState(dir, r, backup)
		if err != nil {
			return err
		}
		if err := r.CheckShapes(false); err != nil {
			return err
		}
		out := bufio.NewWriter(w)
		fmt.Fprintf(out, "{\"revision\":%d}\n", state.Revision) // Flush returns the error
		err = r.ReadRestored(func(view *quorate.View) error {
			return internal.ExportRows(view, func(line []byte) error {
				_, err := out.Write(line)
				return err
			})
		})
		return errors.Join(err, out.Flush())
	})
}

const (
	// loadRowsMax is how many rows are stored in one transaction, and loadBytesMax after how many bytes of JSON
	// it ends.
	loadRowsMax, loadBytesMax = 1024, 256 << 10
	// lineBytesMax bounds a line: a row of 1 MiB takes up to six times as much with escapes.
	lineBytesMax = 8 << 20
)

// loadRows stores exported rows in the empty state of a replica. It returns the state and the number of rows.
func loadRows(r *replica.Replica, from io.Reader) (state io.ReadCloser, count uint64, err error) {
	lines := &lineReader{Scanner: bufio.NewScanner(from)}
	lines.Buffer(nil, lineBytesMax)
	revision, err := lines.revision()
	if err != nil {
		return nil, 0, err
	}
	state, err = r.Load(revision, func(tx *quorate.Tx) (more bool, err error) {
		for rows, size := 0, 0; rows < loadRowsMax && size < loadBytesMax; rows++ {
			line, err := lines.next()
			if line == nil || err != nil {
				return false, err
			}
			if err := internal.ImportRow(tx, line); err != nil {
				return false, fmt.Errorf("line %d: %v", lines.number, err) // a reply would keep only a wrapped *quorate.Error
			}
			count, size = count+1, size+len(line)
		}
		return true, nil
	})
	return state, count, err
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

// revision returns that in the first line. Rows from elsewhere need none.
func (l *lineReader) revision() (uint64, error) {
	line, err := l.next()
	if !bytes.HasPrefix(line, []byte(`{"revision":`)) {
		l.again = line != nil
		return 0, err
	}
	var first struct{ Revision uint64 }
	if err := json.Unmarshal(line, &first); err != nil {
		return 0, fmt.Errorf("line %d: %w", l.number, err)
	}
	return first.Revision, nil
}
