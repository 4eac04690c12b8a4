package wal

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/base/level"
)

// The current term and the last vote are in the file "vote", which holds the same block twice:
//
//	0             4096          8192
//	+-------------+-------------+
//	| block       | block       |
//	+-------------+-------------+
//
//	 0  magic       8  "quorvot\n"
//	 8  version     1  1
//	 9  begun       1  1 once the log has had a segment
//	10  length      2  of the candidate
//	12  zero        4
//	16  group       8
//	24  sequence    8  rises by one with every write; the higher block counts
//	32  term        8
//	40  voted term  8
//	48  candidate 256  then zeros
//	4092 checksum   4  CRC32C of bytes 0..4092
//
// Example: term 3, a vote for "n1" in term 3, third write, group 1 (the other bytes are zero;
// format_internal_test.go checks it):
//
//	00000000  71 75 6f 72 76 6f 74 0a  01 01 02 00 00 00 00 00  |quorvot.........|
//	00000010  01 00 00 00 00 00 00 00  03 00 00 00 00 00 00 00  |................|
//	00000020  03 00 00 00 00 00 00 00  03 00 00 00 00 00 00 00  |................|
//	00000030  6e 31 00 00 00 00 00 00  00 00 00 00 00 00 00 00  |n1..............|
//	00000ff0  00 00 00 00 00 00 00 00  00 00 00 00 76 3d 91 26  |............v=.&|
//
// A write replaces and syncs the first block, then the second. So at least one block is valid at
// any moment, and both are after a write: a torn write or a flipped bit damages one block and loses
// no vote.
//
// The file gets its name once both blocks are durable, and before the first segment is created. So
// if there are segments without a vote file, or a vote file with the flag begun without segments,
// files were lost.
const (
	voteMagic = "quorvot\n"
	voteName  = "vote"
	// voteTempName is the name of the file until its first two blocks are durable.
	voteTempName = "vote.new"
	// voteBlockBytes is the largest unit that disks write in place, so a torn write of one block
	// does not damage the other.
	voteBlockBytes    = 4096
	voteSumOffset     = voteBlockBytes - 4
	candidateOffset   = 48
	candidateBytesMax = 256 // a member id has a few dozen bytes
	_                 = uint(voteSumOffset - candidateOffset - candidateBytesMax)
)

// Vote is the state that a member must remember for elections.
type Vote struct {
	// Term is the current term. It never decreases.
	Term uint64
	// VotedTerm is the term of the last vote. It never decreases.
	VotedTerm uint64
	// Candidate is the member that got the vote, at most 256 bytes. It must not be modified.
	Candidate []byte
}

// equal reports whether v and w are the same.
func (v Vote) equal(w Vote) bool {
	return v.Term == w.Term && v.VotedTerm == w.VotedTerm && bytes.Equal(v.Candidate, w.Candidate)
}

// checkReplaces returns an error if v must not replace now.
func (v Vote) checkReplaces(now Vote) error {
	switch {
	case len(v.Candidate) > candidateBytesMax:
		return fmt.Errorf("save vote: the candidate has %d bytes, the maximum is %d", len(v.Candidate), candidateBytesMax)
	case v.Term < now.Term:
		return fmt.Errorf("save vote: term %d is older than the current term %d", v.Term, now.Term)
	case v.VotedTerm < now.VotedTerm:
		return fmt.Errorf("save vote: voted term %d is older than the current one, %d", v.VotedTerm, now.VotedTerm)
	case v.VotedTerm == now.VotedTerm && len(now.Candidate) > 0 && !bytes.Equal(v.Candidate, now.Candidate):
		return fmt.Errorf("save vote: the vote of term %d went to %q and cannot go to %q",
			v.VotedTerm, now.Candidate, v.Candidate)
	}
	return nil
}

// voteBlock is the content of a block.
type voteBlock struct {
	group, sequence uint64
	hasSegments     bool
	vote            Vote
}

func (v voteBlock) encode() []byte {
	b := make([]byte, voteBlockBytes)
	copy(b, voteMagic)
	b[8] = FormatVersion
	if v.hasSegments {
		b[9] = 1
	}
	le := binary.LittleEndian
	le.PutUint16(b[10:], uint16(len(v.vote.Candidate)))
	le.PutUint64(b[16:], v.group)
	le.PutUint64(b[24:], v.sequence)
	le.PutUint64(b[32:], v.vote.Term)
	le.PutUint64(b[40:], v.vote.VotedTerm)
	copy(b[candidateOffset:], v.vote.Candidate)
	le.PutUint32(b[voteSumOffset:], crc32.Checksum(b[:voteSumOffset], castagnoli))
	return b
}

// parseVoteBlock decodes a block. The error says what is wrong with it.
func parseVoteBlock(b []byte) (voteBlock, error) {
	if len(b) != voteBlockBytes || string(b[:8]) != voteMagic {
		return voteBlock{}, fmt.Errorf("%w: no vote block", ErrCorrupt)
	}
	if isNewer(b, voteSumOffset) {
		return voteBlock{}, level.NewerFormat("the vote", int(b[8]), FormatVersion)
	}
	if b[8] != FormatVersion {
		return voteBlock{}, fmt.Errorf("%w: vote format %d, this program supports %d", ErrCorrupt, b[8], FormatVersion)
	}
	le := binary.LittleEndian
	length := int(le.Uint16(b[10:]))
	if length > candidateBytesMax || le.Uint32(b[voteSumOffset:]) != crc32.Checksum(b[:voteSumOffset], castagnoli) {
		return voteBlock{}, fmt.Errorf("%w: the checksum of the vote block does not match", ErrCorrupt)
	}
	v := voteBlock{
		group:       le.Uint64(b[16:]),
		sequence:    le.Uint64(b[24:]),
		hasSegments: b[9] != 0,
		vote:        Vote{Term: le.Uint64(b[32:]), VotedTerm: le.Uint64(b[40:])},
	}
	if length > 0 {
		v.vote.Candidate = bytes.Clone(b[candidateOffset : candidateOffset+length])
	}
	return v, nil
}

// voteFile is the open vote file. Log.voteMu guards it.
type voteFile struct {
	file vfs.File
	path string
	// block is the content of both copies on disk.
	block voteBlock
	// newestAt is the offset of the copy that counted when the file was opened.
	newestAt int64
}

// write replaces both copies, one after the other.
func (f *voteFile) write(block voteBlock) error {
	for _, offset := range []int64{0, voteBlockBytes} {
		if err := f.writeCopy(block, offset); err != nil {
			return err
		}
	}
	f.block = block
	return nil
}

// writeCopy writes one copy and makes it durable.
func (f *voteFile) writeCopy(block voteBlock, offset int64) error {
	if _, err := f.file.WriteAt(block.encode(), offset); err != nil {
		return fmt.Errorf("write %s at offset %d: %w", f.path, offset, err)
	}
	if err := f.file.SyncData(); err != nil {
		return fmt.Errorf("sync %s: %w", f.path, err)
	}
	return nil
}

// createVote creates the vote file of a new log.
func (d directory) createVote(group uint64) error {
	draft := d.fs.PathJoin(d.dir, voteTempName)
	f, err := d.fs.Create(draft, vfs.WriteCategoryUnspecified)
	if err != nil {
		return fmt.Errorf("create %s: %w", draft, err)
	}
	block := voteBlock{group: group, sequence: 1}
	_, err = f.Write(append(block.encode(), block.encode()...))
	if err == nil {
		err = f.Sync()
	}
	if closeErr := f.Close(); err == nil {
		err = closeErr
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", draft, err)
	}
	return d.rename(draft, d.fs.PathJoin(d.dir, voteName))
}

// openVote opens and reads the vote file.
func (d directory) openVote(group uint64) (*voteFile, error) {
	path := d.fs.PathJoin(d.dir, voteName)
	file, err := d.fs.OpenReadWrite(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", path, err)
	}
	f := &voteFile{file: file, path: path}
	if err := f.read(group); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return f, nil
}

func (f *voteFile) read(group uint64) error {
	first, firstErr, err := f.readCopy(0)
	if err != nil {
		return err
	}
	second, secondErr, err := f.readCopy(voteBlockBytes)
	if err != nil {
		return err
	}
	if firstErr != nil && secondErr != nil {
		return fmt.Errorf("%s: both copies: %w; without them this node could vote twice in a term", f.path, firstErr)
	}
	newest, offset := first, int64(0)
	if firstErr != nil || (secondErr == nil && second.sequence >= first.sequence) {
		newest, offset = second, voteBlockBytes
	}
	if newest.group != group {
		return fmt.Errorf("%s belongs to group %d, not %d", f.path, newest.group, group)
	}
	f.block, f.newestAt = newest, offset
	return nil
}

// rewrite writes both copies of a file that was just read again, which repairs an outdated or damaged one.
func (f *voteFile) rewrite() error {
	// Either copy may be in the page cache alone, and a sync is not enough (package resync). The newest
	// one must be durable before the other one is overwritten.
	if err := f.writeCopy(f.block, f.newestAt); err != nil {
		return err
	}
	return f.writeCopy(f.block, voteBlockBytes-f.newestAt)
}

// readCopy reads a copy. The first error says what is wrong with the copy, the second one that the
// disk could not be read. If the file is too short, or the copy is unreadable, the copy is damaged.
func (f *voteFile) readCopy(offset int64) (voteBlock, error, error) {
	info, err := f.file.Stat()
	if err != nil {
		return voteBlock{}, nil, fmt.Errorf("read %s: %w", f.path, err)
	}
	b := make([]byte, voteBlockBytes)
	if info.Size() < offset+voteBlockBytes {
		b = nil
	}
	if err := readFull(f.file, b, offset); errors.Is(err, ErrCorrupt) {
		return voteBlock{}, err, nil
	} else if err != nil {
		return voteBlock{}, nil, fmt.Errorf("read %s at offset %d: %w", f.path, offset, err)
	}
	block, broken := parseVoteBlock(b)
	return block, broken, nil
}

// Vote returns the last saved vote.
func (l *Log) Vote() Vote {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.vote
}

// SaveVote durably replaces the vote as a whole. It refuses to go back to an older term, and to
// vote for a second candidate in one term. If nothing has changed it writes nothing.
func (l *Log) SaveVote(v Vote) error {
	if err := l.lock(l.voteMu); err != nil {
		return err
	}
	defer func() { <-l.voteMu }()
	now := l.votes.block
	if v.equal(now.vote) {
		return nil
	}
	if err := v.checkReplaces(now.vote); err != nil {
		return err
	}
	v.Candidate = bytes.Clone(v.Candidate)
	now.vote = v
	now.sequence++
	if err := l.votes.write(now); err != nil {
		return l.fail(err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.vote = v
	return nil
}
