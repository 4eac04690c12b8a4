package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"regexp"
	"strings"

	"github.com/quorate/quorate/backup"
	"github.com/quorate/quorate/backup/s3"
)

const s3Scheme = "s3://"

// openStore returns the store at a location, which is s3://bucket/prefix or a directory.
func openStore(location string) (backup.Store, error) {
	if strings.HasPrefix(location, s3Scheme) {
		return s3.Open(location)
	}
	if err := checkScheme(location); err != nil {
		return nil, err
	}
	return backup.Dir(location), nil
}

// urlScheme matches the beginning of a URL, also with one slash or with backslashes. A single letter is a drive.
var urlScheme = regexp.MustCompile(`^(\s*[a-zA-Z][a-zA-Z0-9+.-]+:+)[/\\]`)

// checkScheme returns an error for a path that is meant as a URL. The error does not repeat the rest, which may hold
// a password.
func checkScheme(path string) error {
	if scheme := urlScheme.FindStringSubmatch(path); scheme != nil {
		return fmt.Errorf("a location that begins with %q is not supported: use s3://BUCKET/PREFIX, or the path of a directory; begin a path with ./ if it looks like a URL", scheme[0])
	}
	return nil
}

// holdsBackups reports whether a location is one with regular backups, and not a backup.
func holdsBackups(location string) bool {
	if strings.HasPrefix(location, s3Scheme) {
		return !strings.HasSuffix(location, ".qbk")
	}
	info, err := os.Stat(location)
	return err == nil && info.IsDir()
}

// openRestore opens what a cluster is restored from: a backup, or the newest one in a location with regular
// backups and the log after it, in both cases as of before a moment.
func (p *program) openRestore(ctx context.Context, from string, until moment) (io.ReadCloser, error) {
	if !holdsBackups(from) {
		if until != (moment{}) {
			return nil, cmp.Or(checkScheme(from), fmt.Errorf("%s is not a directory or s3://BUCKET/PREFIX with regular backups, which a restore to a moment needs", from))
		}
		return p.openFile(ctx, from)
	}
	return p.openPoint(ctx, from, until)
}

// openPoint opens the state before a moment in a location with regular backups.
func (p *program) openPoint(ctx context.Context, location string, until moment) (io.ReadCloser, error) {
	store, err := openStore(location)
	if err != nil {
		return nil, err
	}
	state, err := backup.OpenAt(ctx, store, p.service.Name(), backup.Point(until))
	if err != nil {
		return nil, err
	}
	return state, nil
}

// openFile opens a backup that the user named, which may be in S3.
func (p *program) openFile(ctx context.Context, name string) (io.ReadCloser, error) {
	if name != stdio {
		return openBackup(ctx, name)
	}
	if file, ok := p.in.(fs.File); ok {
		return borrowedFile{file}, nil
	}
	return io.NopCloser(p.in), nil
}

// borrowedFile is a file that stays open. Unlike io.NopCloser it keeps Stat, which gives the size for a meter.
type borrowedFile struct{ fs.File }

// Close does nothing.
func (borrowedFile) Close() error { return nil }

// openBackup opens a backup in a file or in S3.
func openBackup(ctx context.Context, name string) (io.ReadCloser, error) {
	place, ok := strings.CutPrefix(name, s3Scheme)
	if !ok {
		if err := checkScheme(name); err != nil {
			return nil, err
		}
		return os.Open(name)
	}
	b, err := s3.Open(s3Scheme + path.Dir(place))
	if err != nil {
		return nil, err
	}
	object, err := b.Get(ctx, path.Base(place))
	return namedReader{object, name}, err
}

// namedReader has a name for error messages, as files have.
type namedReader struct {
	io.ReadCloser
	name string
}

// Name returns the name.
func (n namedReader) Name() string { return n.name }
