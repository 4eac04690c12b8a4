package cli

import (
	"bytes"
	"io"
	"os"

	repair "github.com/quorate/quorate/rows"
)

const (
	// spoolMemoryMax is the size above which a spool continues in a file.
	spoolMemoryMax = 16 << 20
	spoolBlock     = 1 << 20
)

// spool collects the body of a request, which each attempt reads again. Where no temporary file can be created, as in a
// container with a read-only file system, it stays in memory, in blocks that are never copied. It must be closed.
type spool struct {
	blocks [][]byte
	// file has the last fileBytes of the size. It is nil until it is needed.
	file            *os.File
	size, fileBytes int64
}

// Write implements io.Writer.
func (s *spool) Write(p []byte) (int, error) {
	before := s.size
	s.size += int64(len(p))
	if s.size > repair.RestoreBytesMax {
		return 0, usage("the input is over the limit of %d bytes: select fewer rows", repair.RestoreBytesMax)
	}
	if before <= spoolMemoryMax && s.size > spoolMemoryMax {
		if file, err := os.CreateTemp("", "quorate-rows-"); err == nil {
			s.file = file
			_ = os.Remove(file.Name()) // so that a killed process leaves nothing; Windows refuses
		}
	}
	if s.file != nil {
		n, err := s.file.Write(p)
		s.fileBytes += int64(n)
		if err != nil {
			return n, failed("%v: choose another temporary directory with TMPDIR", err)
		}
		return n, nil
	}
	for rest := p; len(rest) > 0; {
		if len(s.blocks) == 0 || len(s.blocks[len(s.blocks)-1]) == spoolBlock {
			s.blocks = append(s.blocks, make([]byte, 0, spoolBlock))
		}
		last := &s.blocks[len(s.blocks)-1]
		n := min(len(rest), spoolBlock-len(*last))
		*last = append(*last, rest[:n]...)
		rest = rest[n:]
	}
	return len(p), nil
}

// open returns a reader of all that was written, and its size.
func (s *spool) open() (io.Reader, int64) {
	var parts []io.Reader
	for _, block := range s.blocks {
		parts = append(parts, bytes.NewReader(block))
	}
	if s.file != nil {
		parts = append(parts, io.NewSectionReader(s.file, 0, s.fileBytes))
	}
	return io.MultiReader(parts...), s.size
}

func (s *spool) close() {
	if s.file != nil {
		_ = s.file.Close() // its content is no longer needed
		removeTemporary(s.file.Name())
	}
}
