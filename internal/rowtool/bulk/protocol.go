// Package bulk runs a file of changes, or a restore of rows, against a cluster. It is the half that has the file: the command line,
// or a program with an editor. Package rows is the other half, on a node, and alone knows the types of the rows.
//
// A run keeps nothing on a node, so it can continue through any other. It sends the lines in batches, in three phases:
//
//	Check    all lines, before any is stored. The checked lines wait in a spool
//	Plan     a transaction that is rolled back. It tells what each line would do, and returns its undo
//	Commit   the same transaction, once that undo is on disk. A line whose undo would differ by now is planned again
//
// A dry run has no Commit, and a run without an undo has no Plan. A file names each row once, so its lines do not depend on each
// other, except through unique indexes: see swaps.go.
//
// It is tested through package rows:
//
//	go test ./rows ./internal/rowtool/bulk
package bulk

import (
	"context"
	"crypto/sha256"
	"reflect"

	"github.com/quorate/quorate/internal/base/syncmap"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/types/codec"
)

// Send has a node answer a request. Only a Commit has an id, under which it takes effect once. Several calls may run at a time.
type Send func(ctx context.Context, id string, request *Request) (*Answer, error)

// Phase says what a node does with the lines of a request.
type Phase uint8

// The phases of a run.
const (
	Check Phase = iota
	Plan
	Commit
)

// Request is a batch of lines. It is encoded by position, like a row, so later releases can only append fields.
type Request struct {
	Phase Phase
	Lines []Line
	// Restore means that the lines are exported rows, and not changes. Overwrite lets them replace other content.
	Restore, Overwrite bool
	// Atomic means that no line is applied unless all can be.
	Atomic bool
	// Preview asks a Plan to describe each effect.
	Preview bool
	// Undoes is the digest of the file if the run has an undo, and otherwise empty.
	Undoes string
	// Run names the run in the audit trail. Event is 0, or the number of its event there. Later counts the lines after these.
	Run   string
	Event uint64
	Later int64
}

// Line is a line of a file.
type Line struct {
	// Number counts from 1. Several objects on one line have the same number.
	Number int64
	// Ordinal counts the checked lines from 0.
	Ordinal int64
	// Data is the text of the line, until Check has replaced it by Result.Data.
	Data []byte
	// Guard is that of the plan, in a Commit with an undo.
	Guard Guard
	// HasParts is true for a checked row of a large collection. Parts then has the Result.Data of the lines with its elements.
	HasParts bool
	Parts    [][]byte
	// Shared has the keys in unique indexes that the row of another restored line has too.
	Shared []Digest
}

// Guard is what the undo of a line depends on. The expiry, in Unix milliseconds, is apart because each node converts it with its
// own clock.
type Guard struct {
	Sum    Digest
	Expiry int64
}

// Answer has a result for each line of a request.
type Answer struct {
	Results []Result
	// Event is for the next Request, if a Commit has applied a line.
	Event uint64
	// Cluster is the id of the cluster, after Check. It may be empty.
	Cluster string
	// Remote is true if a Commit ran on a follower, where it loses against busy writers.
	Remote bool
}

// Result is what a node has found out about a line, or done with it.
type Result struct {
	Verdict Verdict
	// Data is the checked line after Check. After Plan it is the undo without its closing brace, or the change in the preview of a restore.
	Data []byte
	// Row identifies the row, after Check.
	Row Digest
	// Forms describes the structs in a restored row, after Check.
	Forms []Form
	// Wants has the keys that the row gets in unique indexes, after Check of a restore and for Taken. Has is those that it gives up.
	Wants, Has []Digest
	// Group is the number that the parts of a large collection share with their row, after Check.
	Group uint64
	// Undoes is the member of that name in a line of an undo, after Check.
	Undoes string
	Guard  Guard
	// Name and Reason are for people; Reason may be a warning. Before and After are JSON, in a preview; each is empty for no row.
	Name, Reason  string
	Before, After []byte
}

// Form is an args.Form. Its Type also names the table and the version.
type Form struct{ Type, Lacks string }

// Verdict says what becomes of a line.
type Verdict uint8

// The verdicts. Those from Ignored on never leave a run.
const (
	// Applied lines take effect. After Check, they have yet to be tried.
	Applied Verdict = iota
	// Unchanged lines find the row as they would leave it.
	Unchanged
	// Conflict is a condition that does not hold, a missing row, a restored row that exists with other content, or a refused write.
	Conflict
	// Taken is a conflict of a unique index.
	Taken
	// Expired is an expiry that has passed.
	Expired
	// Skipped rows belong to an internal or dropped table.
	Skipped
	// Withheld lines are not applied because another line of an atomic file is not.
	Withheld
	// Invalid and Duplicate rows are restored, although a write would refuse them: the latter for its key in a unique index.
	Invalid
	Duplicate

	// Ignored is the header of an export.
	Ignored
	// Bad lines end the run in its Check.
	Bad
	// Part is a part of a large collection.
	Part
	// Stale lines do not match their guard any more.
	Stale
)

// IsStored reports whether a line with the verdict writes its row.
func (v Verdict) IsStored() bool { return v == Applied || v == Invalid || v == Duplicate }

// Digest is the first half of a SHA-256, so users cannot choose two keys that have the same.
type Digest [16]byte

// DigestOf returns the digest of some bytes.
func DigestOf(data []byte) Digest {
	sum := sha256.Sum256(data)
	return Digest(sum[:len(Digest{})])
}

// Encode returns the bytes of the value behind a pointer.
func Encode(pointer any) []byte {
	v := reflect.ValueOf(pointer).Elem()
	return codecOf(v.Type()).Append(nil, v)
}

// elementsMax bounds the elements in a message, so that a few bytes cannot take much memory. The most are the parts of a large
// collection, which has 256 MiB in rows of at least 1 KiB.
const elementsMax = 1 << 18

// Decode is the inverse of Encode, for a pointer to a zero value.
func Decode(data []byte, pointer any) error {
	v := reflect.ValueOf(pointer).Elem()
	if err := codecOf(v.Type()).Read(data, v, elementsMax); err != nil {
		return core.Errorf(core.CodeInvalid, "a batch of rows %v", err)
	}
	return nil
}

// codecs caches the results of codecOf.
var codecs syncmap.Map // reflect.Type to codec.Value

func codecOf(t reflect.Type) codec.Value {
	known, ok := codecs.Load(t)
	if !ok {
		known, _ = codecs.LoadOrStore(t, codec.ValueOf(t))
	}
	return known.(codec.Value)
}
