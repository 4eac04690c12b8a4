// Package backup makes scheduled backups of a cluster, archives its log alongside them, and uses both for
// point-in-time restore. Package server runs a Scheduler, and package backup/s3 is a Store in S3. The format of
// a single backup belongs to package node.
//
// A location outlives clusters. Each restore and recovery starts a History there, and a cluster writes and deletes
// only where it is the rightful successor. Retention keeps a window of time that can be restored, regardless of
// the age of the files that this requires.
package backup

import (
	"context"
	"errors"
	"io"
)

// Store is a location for backups: a flat set of named files. Its methods may be called concurrently, including by
// several nodes. They return soon after their context ends, and time out if they make no progress.
type Store interface {
	// Put stores the output of write, replacing any file of that name. The file appears atomically.
	Put(ctx context.Context, name string, write func(io.Writer) error) error
	// Get opens a file. If there is none, the error wraps fs.ErrNotExist. Often only the first KiB is read.
	Get(ctx context.Context, name string) (io.ReadCloser, error)
	// List returns the files whose names begin with prefix, in any order.
	List(ctx context.Context, prefix string) ([]Object, error)
	// Delete removes a file. It returns nil if there is none.
	Delete(ctx context.Context, name string) error
	// String names the location in messages. It holds no secret.
	String() string
}

// ErrLocked is wrapped by the error of a Store that refuses to replace or delete a file on purpose, as under a retention
// policy. A Scheduler does not count that as a failure, and deletes the file later.
var ErrLocked = errors.New("the file is locked")

// SortedStore is a Store that can list the first of many files cheaply. A Store that neither replaces nor deletes files
// should implement it, because it gets a file for each heartbeat.
type SortedStore interface {
	Store
	// ListFirst is like List, but may omit any files other than the count files whose names sort first.
	ListFirst(ctx context.Context, prefix string, count int) ([]Object, error)
}

// listedFirst leaves room for some foreign files before the wanted one.
const listedFirst = 16

func listFirst(ctx context.Context, store Store, prefix string) ([]Object, error) {
	if watched, ok := store.(watchedStore); ok {
		ctx, dog := watched.watch(ctx)
		defer dog.stop()
		return listFirst(ctx, watched.Store, prefix)
	}
	if sorted, ok := store.(SortedStore); ok {
		return sorted.ListFirst(ctx, prefix, listedFirst)
	}
	return store.List(ctx, prefix)
}

// Object is a file in a Store.
type Object struct {
	Name string
	Size int64 // in bytes
}
