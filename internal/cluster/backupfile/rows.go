package backupfile

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/cluster/datadir"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/replication/localdata"
	"github.com/quorate/quorate/internal/replication/raftgroup/snapshots"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/text/textfile"
	"github.com/quorate/quorate/internal/types/jsonwire"
)

// ExportRows restores a backup into an empty state, and writes its rows to w. node.ExportRows documents the lines.
func ExportRows(dir *datadir.Dir, data *localdata.Data, backup io.Reader, w io.Writer) error {
	info, lineage, err := RestoreState(dir, data, backup)
	if err != nil {
		return err
	}
	out := bufio.NewWriter(w)
	err = data.ReadRestored(func(view *quorate.View) error {
		header := json.NewEncoder(out)
		header.SetEscapeHTML(false) // the rules for channels begin with &
		if err := header.Encode(rowsHeader{headerRevision(info.Revision), lineage, usersOf(view)}); err != nil {
			return err
		}
		return core.ExportRows((*core.Handle)(view), func(line []byte) error {
			_, err := out.Write(line)
			return err
		})
	})
	return errors.Join(err, out.Flush())
}

// rowsHeader is the first line of exported rows. Release v0.2.0 requires that it begins with the revision.
type rowsHeader struct {
	Revision headerRevision     `json:"revision"`
	Lineage  []datadir.Ancestor `json:"lineage,omitempty"`
	Users    userRules          `json:"users,omitempty"`
}

// headerRevision is a whole number in any notation: some programs write 1846 as 1846.0.
type headerRevision uint64

// UnmarshalJSON implements json.Unmarshaler.
func (r *headerRevision) UnmarshalJSON(raw []byte) error {
	var digits []byte
	if jsonwire.IsNumber(raw) {
		digits, _ = jsonwire.Integer(raw) // ParseUint refuses what an error leaves
	}
	n, err := strconv.ParseUint(string(digits), 10, 64)
	if err != nil {
		return fmt.Errorf(`field "revision" is %s, not a non-negative integer`, jsonwire.Describe(raw))
	}
	*r = headerRevision(n)
	return nil
}

// check returns an error for a header that no cluster can continue from.
func (h *rowsHeader) check() error {
	if h.Revision > snapshots.RevisionMax {
		return fmt.Errorf("the revision %d is over the limit of %d, which keeps revisions exact in JSON", h.Revision, uint64(snapshots.RevisionMax))
	}
	if len(h.Lineage) > datadir.LineageMax {
		return fmt.Errorf("%d ancestors are over the limit of %d", len(h.Lineage), datadir.LineageMax)
	}
	for _, a := range h.Lineage {
		if _, err := transport.ParseClusterID(a.Cluster); err != nil {
			return fmt.Errorf("lineage: %w", err)
		}
		if a.Term > snapshots.TermMax {
			return fmt.Errorf("lineage: the term %d is over the limit of %d", a.Term, uint64(snapshots.TermMax))
		}
	}
	return h.Users.check()
}

const (
	// loadRowsMax is how many rows are stored in one transaction, and loadBytesMax after how many bytes of JSON
	// it ends.
	loadRowsMax, loadBytesMax = 1024, 256 << 10
	// LoadTimeMax bounds such a transaction. It waits for its rows, which may come through a pipe, and delays no other.
	LoadTimeMax = 24 * time.Hour
	// lineBytesMax bounds a line for each MiB of the size limit: a row takes up to six times as much with escapes.
	lineBytesMax = 8 << 20
)

// loadedRows is exported rows as a state.
type loadedRows struct {
	state          io.ReadCloser
	count, expired uint64
	users          int
	lineage        []datadir.Ancestor // of a cluster with that state
}

// loadRows stores exported rows in the empty state of a node.
func loadRows(data *localdata.Data, from io.Reader) (loaded loadedRows, err error) {
	lines := &rowsReader{records: textfile.NewRecords(from, bridge.Scaled(data.Service(), lineBytesMax))}
	header, err := lines.header()
	if err != nil {
		return loaded, err
	}
	term := uint64(1)
	loaded.lineage, loaded.users = header.Lineage, len(header.Users)
	if len(loaded.lineage) > 0 {
		parent := &loaded.lineage[len(loaded.lineage)-1]
		parent.Rows, parent.Recovered = true, false
		term = max(term, parent.Term)
	}
	loaded.state, err = data.Load(uint64(header.Revision), term, func(tx *quorate.Tx) (more bool, err error) {
		if len(header.Users) > 0 {
			header.Users.store(tx)
			header.Users = nil
			return true, nil
		}
		for rows, size := 0, 0; rows < loadRowsMax && size < loadBytesMax; rows++ {
			line, err := lines.next()
			if line == nil || err != nil {
				return false, err
			}
			switch err := core.ImportRow((*core.Handle)(&tx.View), line); {
			case err == nil:
				loaded.count++
			case errors.Is(err, core.ErrExpired):
				loaded.expired++
			case errors.Is(err, core.ErrNoRow):
			case isHeader(line):
				return false, lines.errorf("the revision, the lineage and the users must come before all rows")
			default:
				return false, lines.errorf("%v", err) // a reply would keep only a wrapped *quorate.Error
			}
			size += len(line)
		}
		return true, nil
	})
	return loaded, err
}

// rowsReader reads the header and the rows.
type rowsReader struct {
	records *textfile.Records
	// first is the first object, if that is no header and next has not returned it.
	first []byte
	// count is the number of objects so far. sharesLine is true if the last two begin on one line.
	count      int
	sharesLine bool
}

// next returns the next object, nil at the end.
func (r *rowsReader) next() (object []byte, err error) {
	if r.first != nil {
		object, r.first = r.first, nil
		return object, nil
	}
	before := r.records.Line()
	object, err = r.records.Next()
	if err == io.EOF {
		return nil, nil
	}
	r.count++
	r.sharesLine = r.records.Line() == before
	return object, err
}

// errorf returns an error about the last object.
func (r *rowsReader) errorf(format string, args ...any) error {
	if r.sharesLine {
		return fmt.Errorf("line %d, object %d: %w", r.records.Line(), r.count, fmt.Errorf(format, args...))
	}
	return fmt.Errorf("line %d: %w", r.records.Line(), fmt.Errorf(format, args...))
}

// header returns the header in the first object. Rows from elsewhere need none.
func (r *rowsReader) header() (h rowsHeader, err error) {
	object, err := r.next()
	if !isHeader(object) {
		r.first = object
		return h, err
	}
	err = json.Unmarshal(object, &h)
	if err == nil {
		err = h.check()
	}
	if err != nil {
		return h, r.errorf("%w", err)
	}
	return h, nil
}

// isHeader reports whether an object is a rowsHeader, whatever the order of its fields.
func isHeader(object []byte) bool {
	fields, _ := jsonwire.Object(object) // an invalid object is reported as a row
	return fields["table"] == nil && (fields["revision"] != nil || fields["lineage"] != nil || fields["users"] != nil)
}
