package bulk

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
)

// Spool keeps bytes until they are read again: the first few in memory, and more in a temporary file. In memory, a large input
// could get the command killed, or the node in whose container it runs. The zero Spool is empty. It must be closed.
type Spool struct {
	// file has the first written bytes, and tail the others. file is nil while written is 0.
	file    *os.File
	written int64
	tail    []byte
}

// tailBytesMax bounds the memory of a Spool. A few rows then need no writable directory.
const tailBytesMax = 1 << 20

// deleteOnClose is FILE_FLAG_DELETE_ON_CLOSE of Windows, which os.OpenFile passes on.
const deleteOnClose = 0x04000000

// Write implements io.Writer.
func (s *Spool) Write(p []byte) (int, error) {
	if len(s.tail)+len(p) <= tailBytesMax {
		s.tail = append(s.tail, p...)
		return len(p), nil
	}
	if err := s.spill(s.tail, p); err != nil {
		return 0, fmt.Errorf("keep the input in a temporary file: %w; name a writable directory with TMPDIR (TMP on Windows)", err)
	}
	s.tail = s.tail[:0]
	return len(p), nil
}

func (s *Spool) spill(pieces ...[]byte) (err error) {
	if s.file == nil {
		flags := os.O_RDWR | os.O_CREATE | os.O_EXCL
		if runtime.GOOS == "windows" {
			flags |= deleteOnClose
		}
		if s.file, err = os.OpenFile(filepath.Join(os.TempDir(), "quorate-rows-"+rand.Text()), flags, 0o600); err != nil {
			return err
		}
		_ = os.Remove(s.file.Name()) // so that a killed process leaves nothing; Windows refuses, and has deleteOnClose instead
	}
	for _, piece := range pieces {
		if _, err := s.file.WriteAt(piece, s.written); err != nil {
			return err
		}
		s.written += int64(len(piece))
	}
	return nil
}

// Size returns the number of bytes in the spool.
func (s *Spool) Size() int64 { return s.written + int64(len(s.tail)) }

// ReadAt implements io.ReaderAt.
func (s *Spool) ReadAt(p []byte, offset int64) (n int, err error) {
	if offset < s.written {
		if n, err = s.file.ReadAt(p[:min(int64(len(p)), s.written-offset)], offset); err != nil || n == len(p) {
			return n, err
		}
	}
	m, err := bytes.NewReader(s.tail).ReadAt(p[n:], offset+int64(n)-s.written)
	return n + m, err
}

// Close deletes the bytes.
func (s *Spool) Close() {
	if s.file != nil {
		_ = s.file.Close() // its content is no longer needed
	}
}

// extent is some consecutive bytes in a file.
type extent struct{ offset, size int64 }

func (s *Spool) add(data []byte) (extent, error) {
	at := extent{s.Size(), int64(len(data))}
	_, err := s.Write(data)
	return at, err
}

func (s *Spool) read(at extent) ([]byte, error) {
	data := make([]byte, at.size)
	_, err := s.ReadAt(data, at.offset)
	return data, err
}

// addLines keeps a batch, which readLines returns.
func (s *Spool) addLines(lines []Line) (extent, error) { return s.add(Encode(&lines)) }

func (s *Spool) readLines(at extent) (lines []Line, err error) {
	data, err := s.read(at)
	if err == nil {
		err = Decode(data, &lines)
	}
	return lines, err
}
