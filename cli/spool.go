package cli

import (
	"crypto/rand"
	"io"
	"os"
	"path/filepath"
	"runtime"

	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/internal/sys/platform"
	repair "github.com/quorate/quorate/rows"
)

// spool collects the body of a request in a temporary file, which each attempt reads again. In memory, a large body
// could get the command killed, or the node in whose container it runs.
type spool struct {
	file *os.File
	size int64
}

// deleteOnClose is FILE_FLAG_DELETE_ON_CLOSE of Windows, which os.OpenFile passes on.
const deleteOnClose = 0x04000000

// newSpool returns an empty spool, which must be closed.
func newSpool() (*spool, error) {
	flags := os.O_RDWR | os.O_CREATE | os.O_EXCL
	if runtime.GOOS == "windows" {
		flags |= deleteOnClose
	}
	file, err := os.OpenFile(filepath.Join(os.TempDir(), "quorate-rows-"+rand.Text()), flags, 0o600)
	if err != nil {
		return nil, spoolFailure(err)
	}
	platform.MakePrivate(file)
	_ = os.Remove(file.Name()) // so that a killed process leaves nothing; Windows refuses, and has deleteOnClose instead
	return &spool{file: file}, nil
}

func spoolFailure(err error) error {
	return failure.New("keep the input in a temporary file: %v; name a writable directory with TMPDIR (TMP on Windows)", err)
}

// Write implements io.Writer.
func (s *spool) Write(p []byte) (int, error) {
	if s.size+int64(len(p)) > repair.RestoreBytesMax {
		return 0, failure.Usage("the input is over the limit of %d bytes: select fewer rows", repair.RestoreBytesMax)
	}
	n, err := s.file.Write(p)
	s.size += int64(n)
	if err != nil {
		return n, spoolFailure(err)
	}
	return n, nil
}

// open returns a reader of all that was written, and its size.
func (s *spool) open() (io.Reader, int64) { return io.NewSectionReader(s.file, 0, s.size), s.size }

func (s *spool) close() {
	_ = s.file.Close() // its content is no longer needed
}
