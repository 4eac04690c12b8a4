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

// Object is a file in a Store.
type Object struct {
	Name string
	Size int64 // in bytes
}
