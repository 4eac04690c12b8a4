package cli

import (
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

// openFile opens a backup that the user named, which may be in S3.
func (p *process) openFile(ctx context.Context, name string) (io.ReadCloser, error) {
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
