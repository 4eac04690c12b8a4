package core

import (
	"encoding/base64"
	"encoding/binary"
	"hash/crc32"
	"reflect"
	"slices"

	"github.com/quorate/quorate/internal/types/packed"
)

// The cursor of a page is the position of its last row, in base64 for URLs without padding:
//
//	checksum  the CRC-32 (IEEE) of that row's key in the state, or of its entry in the index; 4 bytes, big-endian
//	position  the same key, without the prefix of the table or index
//
// Callers keep cursors across an upgrade, so this never changes. The checksum only catches mistakes. A forged cursor does no harm,
// because it can only narrow the range.

// A page ends early at these limits, so that it takes some 10 ms. The rows that its filter rejects count too.
const (
	pageRowsMax = 10_000
	// PageBytesMax counts the memory of the reply, as packed.Memory does. One caller may hold 6 MiB of the smallest memory
	// budget. Only the first row may take a page over this limit: see callreply.Charge.
	PageBytesMax = 4 << 20
)

// Pager is the bound by which quorate.PageOf limits a scan to one page, and learns where that has ended.
type Pager struct {
	after   string
	rowsMax int
	// keep selects the rows of the page. It is nil if the page has all rows.
	keep func(*Slot) bool
	err  error
	// prefix is that of the table or index, and last the position after which the next page begins.
	prefix string
	last   []byte
	// resumed is the position in the cursor after; nil for the first page.
	resumed []byte
	more    bool
	// fetched counts the rows of all batches so far.
	fetched int
	// formerPrefix, unless it is empty, replaces prefix in the cursor that End returns: see shareCursors.
	formerPrefix string
}

// NewPager returns the pager for the page after a cursor. keep may be nil, and must not keep its slot.
func NewPager(after string, limit int, keep func(*Slot) bool) *Pager {
	p := &Pager{after: after, rowsMax: min(limit, pageRowsMax), keep: keep}
	if limit < 1 {
		p.err = ErrorFields{Code: CodeInvalid, Message: "the limit of a page must be at least 1"}.Err()
	}
	return p
}

// beginPage returns the pager among some bounds, or nil, and limits a range to the rows after its cursor.
func beginPage(bounds []Bound, prefix string, within *keyRange, backward bool) *Pager {
	i := slices.IndexFunc(bounds, isPager)
	if i < 0 {
		return nil
	}
	p := bounds[i].Detail.(*Pager)
	p.prefix = prefix
	if p.after != "" {
		raw, _ := base64.RawURLEncoding.DecodeString(p.after)
		position := append([]byte(prefix), raw[min(len(raw), crc32.Size):]...)
		if p.cursor(position) != p.after {
			p.err = Errorf(CodeInvalid, "%.64q is not the value of next from a page of this listing", p.after)
		}
		p.resumed = position
		within.resume(position, backward)
	}
	if p.err != nil {
		within.end = within.start
	}
	return p
}

// checkFilter refuses a cursor whose row does not have the key or prefix that the bounds select, since it belongs to another
// listing. Ordered bounds do not count: they may move between pages, as From(an hour ago) does. p may be nil.
func (p *Pager) checkFilter(bounds []Bound, rangeOf func([]Bound) keyRange) {
	if p == nil || p.resumed == nil || p.err != nil {
		return
	}
	selected := rangeOf(slices.DeleteFunc(slices.Clone(bounds), func(b Bound) bool { return !b.Kind.selects() }))
	if !selected.contains(p.resumed) {
		p.err = Errorf(CodeInvalid, "%.64q is the value of next from a listing with another filter: pass the same filter, or list from the start", p.after)
	}
}

func isPager(b Bound) bool { return b.Kind == BoundPage }

// Growth returns for how many more rows to make room in a page that is full with count rows. Append would copy a long page
// several times over.
func (p *Pager) Growth(count int) int {
	if count >= p.rowsMax { // the function for PageOf ignores the bounds
		return 1
	}
	growth := max(4, 3*count)
	if p.keep == nil { // the page will have the rows that were read ahead
		growth = max(growth, p.fetched-count)
	}
	return min(growth, p.rowsMax-count)
}

func (p *Pager) cursor(position []byte) string {
	raw := binary.BigEndian.AppendUint32(nil, crc32.ChecksumIEEE(position))
	return base64.RawURLEncoding.EncodeToString(append(raw, position[len(p.prefix):]...))
}

// pageLoop is the part of a loop that fills a page. Its Pager is nil in other loops.
type pageLoop struct {
	*Pager
	cost pageCost
	kept int
}

// admit reports whether a row is on the page of a loop, and if not, whether the scan continues.
//
// A full page goes on to the next row that it would have kept, so that it announces more rows only if there are some, or if it
// has reached the limits of a page before it could tell. Those limits never end a page without rows: its cursor would have to name
// a row that the filter has rejected, and that the caller may have no right to know.
func (l *loop) admit(row *Slot) (onPage, more bool) {
	p := &l.page
	withinLimits := p.cost.add(row) || p.kept == 0
	if withinLimits && p.keep != nil {
		l.unlock() // the filter may read other rows
		kept := p.keep(row)
		if !l.running() {
			return false, false
		}
		if !kept {
			return false, true
		}
	}
	if !withinLimits || p.kept == p.rowsMax {
		p.more = true
		return false, false
	}
	p.kept++
	p.last = append(p.last[:0], row.position...) // the position may be borrowed
	return true, true
}

// pageCost counts the rows that a page has read.
type pageCost struct {
	rows, bytes      int
	keySize, rowSize func(reflect.Value) int
}

// add counts a row, and reports whether the page is still within its limits.
func (c *pageCost) add(row *Slot) bool {
	if c.rows == 0 {
		c.keySize, c.rowSize = packed.Sizer(row.key.Type()), packed.Sizer(row.row.Type())
	}
	c.rows++
	// A stored row is the larger one if it has fields that only a newer release knows. The page keeps it in memory.
	c.bytes += max(c.keySize(row.key)+c.rowSize(row.row), row.storedBytes)
	return c.rows <= pageRowsMax && c.bytes <= PageBytesMax
}

// End returns the cursor after the page, and whether more rows follow.
func (p *Pager) End() (next string, more bool, err error) {
	switch {
	case p.err != nil:
		return "", false, p.err
	case p.prefix == "":
		return "", false, Errorf(CodeInternal, "the function for PageOf has not passed its bounds to Range or Backward")
	case p.last == nil:
		return renameCursor(p.after, p.prefix, p.formerPrefix), false, nil
	}
	return renameCursor(p.cursor(p.last), p.prefix, p.formerPrefix), p.more, nil
}
