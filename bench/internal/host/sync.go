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

// SyncData makes the content of a file durable, without its times. It fails with ErrNoSync except on Linux.
func SyncData(file *os.File) error { return fdatasync(file) }

// SyncTime returns the median time to write and sync a page in a preallocated file.
func SyncTime(dir string) (time.Duration, error) {
	file, err := os.CreateTemp(dir, "sync-")
	if err != nil {
		return 0, fmt.Errorf("make a file to sync: %w", err)
	}
	defer os.Remove(file.Name())
	defer file.Close()
	_, err = file.Write(make([]byte, syncCount*syncBytes))
	if err == nil {
		err = file.Sync()
	}
	if err != nil {
		return 0, fmt.Errorf("preallocate a file to sync: %w", err)
	}
	page := bytes.Repeat([]byte{1}, syncBytes)
	var times []time.Duration
	for i := range int64(syncCount) {
		began := time.Now()
		if _, err := file.WriteAt(page, i*syncBytes); err != nil {
			return 0, fmt.Errorf("write a file to sync: %w", err)
		}
		if err := fdatasync(file); err != nil {
			return 0, err
		}
		times = append(times, time.Since(began))
	}
	return report.Median(times), nil
}
