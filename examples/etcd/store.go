package main

import (
	"bytes"
	"iter"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/quorate/quorate"
)

// Each change of a key is a row of history, and links to the previous change of that key. Reads at a past revision follow
// these links, and watches read the table in order.
var (
	heads   = quorate.NewTable[[]byte, version]("heads") // the newest version of each key
	history = quorate.NewTable[position, change]("history")
	marks   = quorate.NewTable[string, int64]("marks")
)

// The keys of marks.
const (
	// markRevision is the etcd revision. Tx.Revision cannot serve as that: it also counts failed comparisons, renewals
	// and elections, and clients expect consecutive numbers.
	markRevision  = "revision"
	markCompacted = "compacted" // the oldest revision that clients may read
)

// position identifies a change: its etcd revision, and its number within that revision.
type position struct{ Revision, Number int64 }

// version describes a key after a change. Count is 0 if the key does not exist.
type version struct {
	At, Previous          position
	Created, Count, Lease int64
}

// change is a row of history.
type change struct {
	Version    version
	Key, Value []byte
}

func (v version) keyValue(key, value []byte) *mvccpb.KeyValue {
	return &mvccpb.KeyValue{Key: key, Value: value, CreateRevision: v.Created, ModRevision: v.At.Revision, Version: v.Count, Lease: v.Lease}
}

// store is one etcd transaction. All its changes get the revision after base.
type store struct {
	view    *quorate.View
	tx      *quorate.Tx // nil if it only reads
	base    int64
	changes int64
}

func reading(view *quorate.View) *store {
	at, _ := marks.Get(view, markRevision)
	return &store{view: view, base: max(at, 1)}
}

func writing(tx *quorate.Tx) *store {
	s := reading(&tx.View)
	s.tx = tx
	return s
}

func (s *store) revision() int64 { return s.base + min(s.changes, 1) }

func (s *store) header() *pb.ResponseHeader { return &pb.ResponseHeader{Revision: s.revision()} }

// compacted is -1 before the first compaction, as in etcd.
func (s *store) compacted() int64 {
	if at, ok := marks.Get(s.view, markCompacted); ok {
		return at
	}
	return -1
}

// keyRange is a request with a range of keys. An empty end stands for the key alone, and a zero byte for all later keys.
type keyRange interface {
	GetKey() []byte
	GetRangeEnd() []byte
}

func isUnbounded(r keyRange) bool { return string(r.GetRangeEnd()) == "\x00" }

func contains(r keyRange, key []byte) bool {
	if len(r.GetRangeEnd()) == 0 {
		return bytes.Equal(key, r.GetKey())
	}
	return bytes.Compare(key, r.GetKey()) >= 0 && (isUnbounded(r) || bytes.Compare(key, r.GetRangeEnd()) < 0)
}

// versions yields the keys of a range that existed at a revision.
func (s *store) versions(r keyRange, revision int64) iter.Seq2[[]byte, version] {
	return func(yield func([]byte, version) bool) {
		visit := func(key []byte, v version) bool {
			for v.At.Revision > revision {
				older, _ := history.Get(s.view, v.Previous)
				v = older.Version
			}
			return v.Count == 0 || yield(key, v)
		}
		switch {
		case len(r.GetRangeEnd()) == 0:
			v, _ := heads.Get(s.view, r.GetKey())
			visit(r.GetKey(), v)
		case isUnbounded(r):
			heads.Range(s.view, quorate.From(r.GetKey()))(visit)
		default:
			heads.Range(s.view, quorate.From(r.GetKey()), quorate.Before(r.GetRangeEnd()))(visit)
		}
	}
}

func (s *store) value(v version) []byte {
	c, _ := history.Get(s.view, v.At)
	return c.Value
}

// record stores the next version of a key. The zero version deletes it.
func (s *store) record(key, value []byte, old, next version) {
	next.At = position{s.base + 1, s.changes}
	next.Previous = old.At
	if s.changes == 0 {
		marks.Overwrite(s.tx, markRevision, next.At.Revision)
	}
	s.changes++
	heads.Overwrite(s.tx, key, next)
	history.Overwrite(s.tx, next.At, change{next, key, value})
	noteGarbage(s.tx, old, next)
}

// skipRevisions runs after a restore. Clients may have seen later revisions, and cached what they saw. So the revision jumps
// above those, and a compaction makes each watcher read the keys again.
func skipRevisions(tx *quorate.Tx) error {
	next := max(int64(tx.Revision()), writing(tx).base+1)
	marks.Put(tx, markRevision, next)
	marks.Put(tx, markCompacted, next)
	return nil
}
