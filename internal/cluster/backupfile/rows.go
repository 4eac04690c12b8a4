package backupfile

import (
	"bufio"
	"bytes"
	"cmp"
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
	"github.com/quorate/quorate/internal/replication/membership"
	"github.com/quorate/quorate/internal/replication/raftgroup/snapshots"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/rowtool"
	"github.com/quorate/quorate/internal/rowtool/sqlscript"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/text/notation"
	"github.com/quorate/quorate/internal/text/textfile"
	"github.com/quorate/quorate/internal/types/jsonwire"
)

// An expiry is exported as an absolute time, because the machines may be switched off until the restore. The header has the
// revision, because rows may contain fencing tokens, and the lineage, so that clients follow the new cluster. Cached replies are
// omitted, so a Go client does not repeat a call of unknown outcome there.

// ExportRows restores a backup into an empty state, and writes its rows to w. node.ExportRows documents the lines.
func ExportRows(h datadir.History, backup io.Reader, w io.Writer) error {
	info, lineage, err := RestoreState(h, backup)
	if err != nil {
		return err
	}
	out := bufio.NewWriter(w)
	err = h.Data.ReadRestored(func(view *quorate.View) error {
		header := json.NewEncoder(out)
		header.SetEscapeHTML(false) // the rules for channels begin with &
		voters := statemachine.LoadVoters(bridge.Handle(view).State()).Count
		if err := header.Encode(rowsHeader{headerRevision(info.Revision), lineage, headerVoters(voters), usersOf(view)}); err != nil {
			return err
		}
		return rowtool.ExportRows(bridge.Handle(view), lineWriter(out))
	})
	return errors.Join(err, out.Flush())
}

// ExportTables is ExportRows for some tables, without the header.
func ExportTables(h datadir.History, backup io.Reader, w io.Writer, tables []string) error {
	if _, _, err := RestoreState(h, backup); err != nil {
		return err
	}
	out := bufio.NewWriter(w)
	err := h.Data.ReadRestored(func(view *quorate.View) error {
		return rowtool.ExportTables(bridge.Handle(view), tables, lineWriter(out))
	})
	return errors.Join(err, out.Flush())
}

// ExportSQL is ExportTables for a script of SQL.
func ExportSQL(h datadir.History, backup io.Reader, w io.Writer, tables []string) error {
	if _, _, err := RestoreState(h, backup); err != nil {
		return err
	}
	out := bufio.NewWriter(w)
	err := h.Data.ReadRestored(func(view *quorate.View) error {
		return sqlscript.Write(bridge.Handle(view), tables, func(line []byte) bool {
			_, _ = out.Write(line) // the error is permanent
			return out.WriteByte('\n') == nil
		})
	})
	return errors.Join(err, out.Flush())
}

func lineWriter(w io.Writer) func(line []byte) error {
	return func(line []byte) error {
		_, err := w.Write(line)
		return err
	}
}

// rowsHeader is the first line of exported rows.
type rowsHeader struct {
	Revision headerRevision `json:"revision"`
	Lineage  headerLineage  `json:"lineage,omitempty"`
	Voters   headerVoters   `json:"voters,omitempty"`
	Users    userRules      `json:"users,omitempty"`
}

// headerLineage has its times in any form that the expiry of a row may have: a program that edits the rows may rewrite all dates.
type headerLineage []datadir.Ancestor

// UnmarshalJSON implements json.Unmarshaler.
func (l *headerLineage) UnmarshalJSON(raw []byte) error {
	var given []struct {
		datadir.Ancestor
		When   headerTime `json:"when"`
		Forked headerTime `json:"forked"`
	}
	if err := json.Unmarshal(raw, &given); err != nil {
		return fmt.Errorf("lineage: %w", err)
	}
	*l = nil
	for _, a := range given {
		a.Ancestor.When = time.Time(a.When)
		a.Ancestor.Forked = time.Time(a.Forked)
		*l = append(*l, a.Ancestor)
	}
	return nil
}

type headerTime time.Time

// UnmarshalText implements encoding.TextUnmarshaler.
func (t *headerTime) UnmarshalText(text []byte) error {
	parsed, err := notation.Time(string(text))
	if err != nil {
		return fmt.Errorf("the time %.40q %w", text, err)
	}
	*t = headerTime(parsed)
	return nil
}

// digitsOf returns a whole number of JSON in plain digits. For any other value, it returns text that strconv refuses.
func digitsOf(raw []byte) string {
	if !jsonwire.IsNumber(raw) {
		return ""
	}
	digits, _ := jsonwire.Integer(raw)
	return string(digits)
}

// headerRevision is a whole number in any notation: some programs write 1846 as 1846.0.
type headerRevision uint64

// UnmarshalJSON implements json.Unmarshaler.
func (r *headerRevision) UnmarshalJSON(raw []byte) error {
	n, err := strconv.ParseUint(digitsOf(raw), 10, 64)
	if err != nil {
		return fmt.Errorf(`field "revision" is %s, not a non-negative integer`, jsonwire.Describe(raw))
	}
	*r = headerRevision(n)
	return nil
}

// headerVoters is the number of voters, in any notation of a whole number. It is 0 if the rows have none.
type headerVoters int

// UnmarshalJSON implements json.Unmarshaler.
func (v *headerVoters) UnmarshalJSON(raw []byte) error {
	n, err := strconv.Atoi(digitsOf(raw))
	if err != nil {
		return fmt.Errorf(`field "voters" is %s, not a number of voters`, jsonwire.Describe(raw))
	}
	*v = headerVoters(n)
	return membership.CheckVoters(n)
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
	// LoadTimeMax bounds such a transaction while no node runs, since it then delays no other.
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
	loaded.state, err = data.Load(uint64(header.Revision), term, func() (func(*quorate.Tx) error, bool) {
		if first := header; len(first.Users) > 0 || first.Voters > 0 {
			header = rowsHeader{}
			return first.store, true
		}
		batch, more, unread := lines.batch() // outside the transaction and its time limit: the source may be slow
		return func(tx *quorate.Tx) error { return cmp.Or(loaded.store(tx, batch), unread) }, more
	})
	return loaded, err
}

// store adds the users and the number of voters to a state.
func (h rowsHeader) store(tx *quorate.Tx) error {
	h.Users.store(tx)
	if h.Voters > 0 {
		state, _ := bridge.StateOf(tx)
		statemachine.StoreVoters(state, statemachine.VoterCount{Count: int(h.Voters)})
	}
	return nil
}

// store stores and counts some rows.
func (l *loadedRows) store(tx *quorate.Tx, batch []rowObject) error {
	for _, row := range batch {
		switch err := rowtool.ImportRow(bridge.Handle(&tx.View), row.text); {
		case err == nil:
			l.count++
		case errors.Is(err, core.ErrExpired):
			l.expired++
		case errors.Is(err, core.ErrNoRow):
		case isHeader(row.text):
			return row.errorf("the revision, the lineage and the users must come before all rows")
		default:
			return row.errorf("%v", err) // a reply would keep only a wrapped *quorate.Error
		}
	}
	return nil
}

// rowObject is the JSON of a row, and its position in the input.
type rowObject struct {
	text []byte
	position
}

// position is that of an object: its line, and its number among all objects. sharesLine is true if the object before it begins
// on the same line.
type position struct {
	line, count int
	sharesLine  bool
}

// errorf returns an error about the object.
func (p position) errorf(format string, args ...any) error {
	if p.sharesLine {
		return fmt.Errorf("line %d, object %d: %w", p.line, p.count, fmt.Errorf(format, args...))
	}
	return fmt.Errorf("line %d: %w", p.line, fmt.Errorf(format, args...))
}

// rowsReader reads the header and the rows.
type rowsReader struct {
	records *textfile.Records
	// first is the first object, if that is no header and next has not returned it.
	first []byte
	// last is the position of the newest object.
	last position
}

// batch returns the rows for one transaction, also those before an error.
func (r *rowsReader) batch() (rows []rowObject, more bool, err error) {
	for size := 0; len(rows) < loadRowsMax && size < loadBytesMax; {
		object, err := r.next()
		if object == nil || err != nil {
			return rows, false, err
		}
		rows = append(rows, rowObject{bytes.Clone(object), r.last})
		size += len(object)
	}
	return rows, true, nil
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
	r.last = position{r.records.Line(), r.last.count + 1, r.records.Line() == before}
	return object, err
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
		return h, r.last.errorf("%w", err)
	}
	return h, nil
}

// isHeader reports whether an object is a rowsHeader, whatever the order of its fields.
func isHeader(object []byte) bool {
	fields, _ := jsonwire.Object(object) // an invalid object is reported as a row
	return fields["table"] == nil && (fields["revision"] != nil || fields["lineage"] != nil || fields["users"] != nil || fields["voters"] != nil)
}
