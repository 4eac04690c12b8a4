package host

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/quorate/quorate/bench/internal/report"
)

const (
	// syncBytes is the size of a page, which a small log entry touches.
	syncBytes = 4 << 10
	syncCount = 500
)

// ErrNoSync means that this system has no fdatasync.
var ErrNoSync = errors.New("this system has no fdatasync")

// SyncTime returns the median time to write and sync a page in a preallocated file.
func SyncTime(dir string) (time.Duration, error) {
	log, err := NewLog(dir, syncCount*syncBytes)
	if err != nil {
		return 0, err
	}
	defer log.Close()
	page := bytes.Repeat([]byte{1}, syncBytes)
	var times []time.Duration
	for range syncCount {
		began := time.Now()
		if err := log.Append(page); err != nil {
			return 0, err
		}
		times = append(times, time.Since(began))
	}
	return report.Median(times), nil
}

// Log is a preallocated file that is written from its beginning to its end, again and again.
type Log struct {
	file         *os.File
	offset, size int64
}

// NewLog creates a log in a directory. Close removes it.
func NewLog(dir string, size int64) (*Log, error) {
	file, err := os.CreateTemp(dir, "sync-")
	if err != nil {
		return nil, fmt.Errorf("make a file to sync: %w", err)
	}
	l := &Log{file: file, size: size}
	if _, err = file.Write(make([]byte, size)); err == nil {
		err = file.Sync()
	}
	if err != nil {
		l.Close()
		return nil, fmt.Errorf("preallocate a file to sync: %w", err)
	}
	return l, nil
}

// Append writes and syncs data, if there is any.
func (l *Log) Append(data []byte) error {
	if len(data) == 0 {
		return nil
	}
	if l.offset+int64(len(data)) > l.size {
		l.offset = 0
	}
	if _, err := l.file.WriteAt(data, l.offset); err != nil {
		return fmt.Errorf("write a file to sync: %w", err)
	}
	l.offset += int64(len(data))
	return fdatasync(l.file)
}

// Close removes the file.
func (l *Log) Close() {
	_ = l.file.Close() // its content means nothing
	_ = os.Remove(l.file.Name())
}
