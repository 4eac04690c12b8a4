package wal

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// A log that Open refuses is of use only to an operator who accepts a loss.

// ReadRemains calls fn with the consecutive intact entries after an index, and changes nothing. Later entries may be lost,
// and these may never have been committed.
func ReadRemains(o Options, after uint64, fn func(Entry) error) (err error) {
	d := directory{o.FS, o.Dir}
	found, err := d.list()
	if err != nil {
		return err
	}
	m, err := d.readMarker()
	if err != nil {
		return err
	}
	var entries index
	var batch uint64
	for _, sequence := range found.segments {
		s, err := d.openSegment(sequence, o.Group)
		if errors.Is(err, ErrCorrupt) {
			if s = d.openWithoutHeader(sequence, m); s == nil {
				continue
			}
		} else if err != nil {
			return err
		}
		defer s.close() // it is only read
		batch = entries.addRemains(s, after, batch)
	}
	for i, position := range entries.positions {
		e, err := position.read(entries.first + uint64(i))
		if err == nil {
			err = fn(e)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// addRemains adds the intact entries of a segment that continue the index after an entry. It skips records before a batch,
// which a torn write has left, and returns the newest batch.
func (x *index) addRemains(s *segment, after, batch uint64) uint64 {
	var data window
	data.open(s)
	for offset := int64(headerBytes); offset+recordBytes <= data.size && data.err == nil; {
		r, ok := data.record(offset)
		if !ok || r.batch < batch {
			offset += alignment
			continue
		}
		switch batch = r.batch; r.kind {
		case recordTruncateBack:
			x.truncateBack(r.index)
		case recordEntry:
			x.truncateBack(r.index - 1) // the record of a truncation may be lost
			if r.index == max(x.lastIndex(), after)+1 {
				x.add(r.index, r.term, r.entryKind, r.time, entryPos{s, uint32(offset), uint32(r.size())})
			}
		}
		offset += r.size()
	}
	return batch
}

// SetAside moves the files of a log into a folder inside its directory, which may be a volume of its own. The next Open
// creates an empty log, without a vote. After a crash the log is whole, damaged or empty.
func SetAside(o Options, folder string) error {
	d, aside := directory{o.FS, o.Dir}, directory{o.FS, o.FS.PathJoin(o.Dir, folder)}
	if err := aside.create(); err != nil {
		return err
	}
	names, err := o.FS.List(o.Dir)
	if err != nil {
		return fmt.Errorf("list files: %w", err)
	}
	slices.Sort(names) // the vote is last, so that Open refuses a part of the log
	for _, name := range names {
		if name != voteName && !strings.HasSuffix(name, segmentSuffix) && !strings.HasSuffix(name, spareSuffix) {
			continue
		}
		if err := aside.rename(o.FS.PathJoin(o.Dir, name), o.FS.PathJoin(aside.dir, name)); err != nil {
			return err
		}
	}
	return d.sync()
}
