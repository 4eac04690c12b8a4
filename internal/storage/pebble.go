package storage

import (
	"context"
	"io"

	"github.com/cockroachdb/pebble/v2"
)

// Pebble's DB, Snapshot, Iterator, Batch and Cache contain generic trees and maps. Go compiles their methods again in
// each package that can reach one of them through fields and signatures, even unexported ones. That would include a
// user's package main, after each edit. So Store and the types that it leads to name only these interfaces.
// TestPebble_GenericsStayHidden in internal/test/lint checks it.

// reader is a pebble.DB or a pebble.Snapshot.
type reader interface {
	Get(key []byte) ([]byte, io.Closer, error)
	newIter(*pebble.IterOptions) (iterator, error)
	Close() error
}

// database is a pebble.DB.
type database interface {
	reader
	newSnapshot() reader
	// newBatch returns a batch with memory for the given number of bytes. It grows beyond them.
	newBatch(bytes int) writeBatch
	RangeKeyDelete(start, end []byte, _ *pebble.WriteOptions) error
	AsyncFlush() (<-chan struct{}, error)
	Compact(ctx context.Context, start, end []byte, parallelize bool) error
	EstimateDiskUsage(start, end []byte) (uint64, error)
	Metrics() *pebble.Metrics
	SSTables(...pebble.SSTablesOption) ([][]pebble.SSTableInfo, error)
}

// iterator is a pebble.Iterator.
type iterator interface {
	SeekPrefixGE(key []byte) bool
	SeekGEWithLimit(key, limit []byte) pebble.IterValidityState
	SeekLTWithLimit(key, limit []byte) pebble.IterValidityState
	NextWithLimit(limit []byte) pebble.IterValidityState
	PrevWithLimit(limit []byte) pebble.IterValidityState
	Key() []byte
	ValueAndErr() ([]byte, error)
	Error() error
	Close() error
}

// writeBatch is a pebble.Batch.
type writeBatch interface {
	Set(key, value []byte, _ *pebble.WriteOptions) error
	Delete(key []byte, _ *pebble.WriteOptions) error
	DeleteSized(key []byte, valueBytes uint32, _ *pebble.WriteOptions) error
	Len() int
	Commit(*pebble.WriteOptions) error
	Close() error
}

// blockCache is a pebble.Cache.
type blockCache interface {
	Ref()
	Unref()
	Size() int64
	MaxSize() int64
	Reserve(bytes int) (release func())
}

// These adapters hold one pointer each, so converting them to an interface allocates nothing.
type (
	dbAdapter       struct{ *pebble.DB }
	snapshotAdapter struct{ *pebble.Snapshot }
)

func (d dbAdapter) newSnapshot() reader           { return snapshotAdapter{d.NewSnapshot()} }
func (d dbAdapter) newBatch(bytes int) writeBatch { return d.NewBatchWithSize(bytes) }

func (d dbAdapter) newIter(options *pebble.IterOptions) (iterator, error) {
	return adaptIterator(d.NewIter(options))
}

func (s snapshotAdapter) newIter(options *pebble.IterOptions) (iterator, error) {
	return adaptIterator(s.NewIter(options))
}

// adaptIterator returns a nil interface after an error, so that nobody closes the iterator.
func adaptIterator(it *pebble.Iterator, err error) (iterator, error) {
	if err != nil {
		return nil, err
	}
	return it, nil
}
