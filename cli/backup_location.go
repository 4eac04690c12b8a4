package cli

import (
	"cmp"
	"context"
	"errors"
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
func openStore(location string) (backup.Store, error) { return openStoreWith(location, s3.Config{}) }

func openStoreWith(location string, config s3.Config) (backup.Store, error) {
	if strings.HasPrefix(location, s3Scheme) {
		return s3.New(location, config)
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

// holdsBackups reports whether a location is one with regular backups, and not a backup. In S3, it may turn out to be
// a backup all the same.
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
			return nil, cmp.Or(checkScheme(from), fmt.Errorf("%s is not a directory or s3://BUCKET/PREFIX with regular backups, which a point-in-time restore needs", from))
		}
		return p.openFile(ctx, from)
	}
	state, err := p.openPoint(ctx, from, until)
	// A key that may only read one object cannot list.
	noPrefix := errors.Is(err, backup.ErrNoBackups) || errors.Is(err, fs.ErrPermission)
	if !noPrefix || until != (moment{}) || !namesObject(from) {
		return state, err
	}
	object, objectErr := openObject(ctx, from)
	switch {
	case errors.Is(objectErr, fs.ErrNotExist):
		return nil, err
	case objectErr != nil:
		return nil, fmt.Errorf("%w; as a single backup: %v", err, objectErr)
	case object.Size() == 0: // some servers and tools show a folder so
		return nil, errors.Join(err, object.Close())
	}
	return object, nil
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
	if !strings.HasPrefix(name, s3Scheme) {
		if err := checkScheme(name); err != nil {
			return nil, err
		}
		return os.Open(name)
	}
	if !namesObject(name) {
		return nil, errors.New("name a single backup, as in s3://BUCKET/PREFIX/NAME")
	}
	return openObject(ctx, name)
}

// namesObject reports whether a location has the form s3://BUCKET/KEY, and does not end with a slash.
func namesObject(location string) bool {
	rest, ok := strings.CutPrefix(location, s3Scheme)
	return ok && strings.Contains(rest, "/") && !strings.HasSuffix(rest, "/")
}

func openObject(ctx context.Context, location string) (s3Object, error) {
	folder, name := path.Split(location)
	store, err := s3.Open(folder)
	if err != nil {
		return s3Object{}, err
	}
	body, err := store.Get(ctx, name)
	return s3Object{body, location}, err
}

// s3Object has a name for error messages and a size for a meter, as files have.
type s3Object struct {
	io.ReadCloser
	name string
}

// Name returns the location.
func (o s3Object) Name() string { return o.name }

// Size returns the number of bytes, or -1 if the server does not tell.
func (o s3Object) Size() int64 { return o.ReadCloser.(interface{ Size() int64 }).Size() }
