package wal

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
)

// windowBytes is how much of a segment Open reads at a time, unless a record is larger. A whole segment would be most
// of the memory of an idle node.
const windowBytes = 64 << 10

// window reads the file of one segment after the other, and holds a part of it in memory.
type window struct {
	segment *segment
	size    int64 // of the file
	// held is the bytes from the offset start on.
	held  []byte
	start int64
	// unreadable is the damage of the first page that could not be read. Such pages appear to hold wrong bytes.
	unreadable error
	// err is the first other error of a read. From then on the file appears empty, and no result may be used.
	err error
}

// open moves the window to a segment.
func (w *window) open(s *segment) {
	w.segment, w.held, w.start, w.unreadable = s, w.held[:0], 0, nil
	w.size, w.err = fileSize(s.file)
}

// from returns the bytes from an offset on: at least length, unless the file ends before. They are valid until the next call.
func (w *window) from(offset, length int64) []byte {
	length = min(length, w.size-offset)
	if w.err != nil || length <= 0 {
		return nil
	}
	if offset < w.start || offset+length > w.start+int64(len(w.held)) {
		n := int(min(max(length, windowBytes), w.size-offset))
		w.held, w.start = slices.Grow(w.held[:0], n)[:n], offset
		if w.err = readFull(w.segment.file, w.held, offset); errors.Is(w.err, ErrCorrupt) {
			w.err = w.readPages()
		}
		if w.err != nil {
			return nil
		}
	}
	return w.held[offset-w.start:]
}

// pageBytes is the unit in which systems fail to read a file.
const pageBytes = 4 << 10

// readPages fills held page by page. Unreadable pages get bytes that are neither a record nor a mark.
func (w *window) readPages() error {
	for offset, rest := w.start, w.held; len(rest) > 0; {
		page := rest[:min(int64(len(rest)), pageBytes-offset%pageBytes)]
		if err := readFull(w.segment.file, page, offset); errors.Is(err, ErrCorrupt) {
			copy(page, bytes.Repeat([]byte{0xff}, len(page)))
			w.unreadable = cmp.Or(w.unreadable, fmt.Errorf("%s at offset %d: %w", w.segment.path, offset, err))
		} else if err != nil {
			return err
		}
		offset, rest = offset+int64(len(page)), rest[len(page):]
	}
	return nil
}

// header returns the record at an offset if its header is valid.
func (w *window) header(offset int64) (record, bool) {
	return parseRecord(w.from(offset, recordBytes), w.segment.seed)
}

// record returns the record at an offset if its payload is valid too.
func (w *window) record(offset int64) (record, bool) {
	r, ok := w.header(offset)
	if ok {
		r, _, ok = parseRecordAndPayload(w.from(offset, r.size()), w.segment.seed)
	}
	return r, ok
}

// usedBytes returns an offset from which the segment holds only zeros, so no record begins there. That is
// most of the newest segment.
func (w *window) usedBytes() int64 {
	var zeros [512]byte
	for end := w.size; end > 0; {
		start := max(end-windowBytes, 0)
		data := w.from(start, end-start)
		data = data[:min(int64(len(data)), end-start)]
		for bytes.HasSuffix(data, zeros[:]) {
			data = data[:len(data)-len(zeros)]
		}
		if len(data) > 0 {
			return start + int64(len(data))
		}
		end = start
	}
	return 0
}
