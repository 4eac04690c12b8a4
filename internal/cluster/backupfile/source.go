package backupfile

import (
	"errors"
	"fmt"
	"io"
	"syscall"

	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/internal/cluster/fatal"
)

// nameBackup adds to the error of a backup its name, if it is a file or has a Name method as files have.
func nameBackup(backup io.Reader, err error) error {
	name := "the backup"
	if file, ok := backup.(interface{ Name() string }); ok {
		name = file.Name()
	}
	return fmt.Errorf("%s: %w", name, err)
}

// backupSource reads a backup, and tells a failure to deliver it from wrong or missing bytes.
type backupSource struct {
	backup io.Reader
	// err is the first error of backup other than io.EOF. Each later Read returns it.
	err error
	// sample is the first bytes of backup, up to damageSampleBytes.
	sample []byte
}

// Read implements io.Reader.
func (s *backupSource) Read(p []byte) (n int, err error) {
	if s.err != nil {
		return 0, s.err
	}
	n, err = s.backup.Read(p)
	s.sample = append(s.sample, p[:min(n, damageSampleBytes-len(s.sample))]...)
	if err != io.EOF {
		s.err = err
	}
	return n, err
}

// damage is damageOf for a backup whose bytes have arrived and are wrong.
func (s *backupSource) damage() string {
	_, _ = io.CopyN(io.Discard, s, int64(damageSampleBytes-len(s.sample))) // a short sample will do
	return damageOf(s.sample)
}

// explain is nameBackup for a backup that cannot be restored. If its bytes are to blame, it says what to do.
func (s *backupSource) explain(err error) error {
	_, diskFailed := errors.AsType[syscall.Errno](err)
	switch {
	case errors.Is(err, level.ErrNewer):
		return fatal.Permanent(nameBackup(s.backup, err))
	case s.err != nil:
		return nameBackup(s.backup, s.err)
	case diskFailed:
		return nameBackup(s.backup, err)
	}
	if damage := s.damage(); damage != "" {
		return fmt.Errorf("%w; %s", nameBackup(s.backup, err), damage)
	}
	return fmt.Errorf("%w; if it is damaged, move it away and restore the backup before it", nameBackup(s.backup, err))
}
