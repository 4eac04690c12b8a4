package server

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"

	"github.com/quorate/quorate/internal/cluster/backupfile"
)

// interruptRestore returns a node.Config.Restore whose backup fails when ctx ends; nil if open is nil.
func interruptRestore(ctx context.Context, open func() (io.ReadCloser, error)) func() (io.ReadCloser, error) {
	if open == nil {
		return nil
	}
	return func() (io.ReadCloser, error) {
		state, err := open()
		if err != nil {
			return nil, cmp.Or(canceled(ctx), err)
		}
		return interruptible{state, ctx}, nil
	}
}

// canceled returns context.Canceled once ctx has ended, even by its deadline. The node takes only that error for a clean stop.
func canceled(ctx context.Context) error {
	if ctx.Err() != nil {
		return context.Canceled
	}
	return nil
}

// interruptible is a backup that cannot be read after its context has ended. Files ignore contexts.
type interruptible struct {
	io.ReadCloser
	ctx context.Context
}

// Read implements io.Reader.
func (r interruptible) Read(p []byte) (int, error) {
	if err := canceled(r.ctx); err != nil {
		return 0, err
	}
	return r.ReadCloser.Read(p)
}

// Close also returns the error of the context, because a restore of rows does not wrap the errors of Read.
func (r interruptible) Close() error { return errors.Join(r.ReadCloser.Close(), canceled(r.ctx)) }

// Name returns the name of the backup, for error messages.
func (r interruptible) Name() string {
	if file, ok := r.ReadCloser.(interface{ Name() string }); ok {
		return file.Name()
	}
	return "the backup"
}

// Warning returns the warning of the backup, which the node logs.
func (r interruptible) Warning() string { return backupfile.WarningOf(r.ReadCloser) }

// Size returns the number of bytes for a meter, or 0 if it is unknown.
func (r interruptible) Size() int64 {
	switch file := r.ReadCloser.(type) {
	case interface{ Size() int64 }:
		return file.Size()
	case fs.File:
		if info, err := file.Stat(); err == nil && info.Mode().IsRegular() {
			return info.Size()
		}
	}
	return 0
}
