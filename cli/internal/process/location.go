package process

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
	"github.com/quorate/quorate/cli/internal/settings"
)

// S3Scheme begins a location in S3.
const S3Scheme = "s3://"

// Encryption is the server-side encryption of an S3 store, as in s3.Config. The zero value leaves it to the bucket.
type Encryption struct{ Method, KMSKeyID string }

var errNoS3 = errors.New(`this program is built without S3: import "github.com/quorate/quorate/cli/s3cli", and add the option as in cli.Main(service, s3cli.Option())`)

// CheckLocation returns an error unless a location is a path, or is in S3 and the program can open such locations.
func (p *Process) CheckLocation(location string) error {
	switch {
	case !strings.HasPrefix(location, S3Scheme):
		return CheckScheme(location)
	case p.OpenS3 == nil:
		return errNoS3
	}
	return nil
}

// OpenStore returns the store at a location, which is s3://bucket/prefix or a directory.
func (p *Process) OpenStore(location string, encryption Encryption) (backup.Store, error) {
	if err := p.CheckLocation(location); err != nil {
		return nil, err
	}
	if strings.HasPrefix(location, S3Scheme) {
		return p.OpenS3(location, encryption)
	}
	return backup.Dir(location), nil
}

// urlScheme matches the beginning of a URL, also with one slash or with backslashes. A single letter is a drive.
var urlScheme = regexp.MustCompile(`^(\s*[a-zA-Z][a-zA-Z0-9+.-]+:+)[/\\]`)

// CheckScheme returns an error for a path that is meant as a URL. The error does not repeat the rest, which may hold
// a password.
func CheckScheme(path string) error {
	if scheme := urlScheme.FindStringSubmatch(path); scheme != nil {
		return fmt.Errorf("a location that begins with %q is not supported: use s3://BUCKET/PREFIX, or the path of a directory; begin a path with ./ if it looks like a URL", scheme[0])
	}
	return nil
}

// OpenFile opens a backup that the user named, which may be in S3.
func (p *Process) OpenFile(ctx context.Context, name string) (io.ReadCloser, error) {
	if name != settings.Stdio {
		return p.openBackup(ctx, name)
	}
	if file, ok := p.In.(fs.File); ok {
		return borrowedFile{file}, nil
	}
	return io.NopCloser(p.In), nil
}

// borrowedFile is a file that stays open. Unlike io.NopCloser it keeps Stat, which gives the size for a meter.
type borrowedFile struct{ fs.File }

// Close does nothing.
func (borrowedFile) Close() error { return nil }

// openBackup opens a backup in a file or in S3.
func (p *Process) openBackup(ctx context.Context, name string) (io.ReadCloser, error) {
	if err := p.CheckLocation(name); err != nil {
		return nil, err
	}
	if !strings.HasPrefix(name, S3Scheme) {
		return os.Open(name)
	}
	if !NamesObject(name) {
		return nil, errors.New("name a single backup, as in s3://BUCKET/PREFIX/NAME")
	}
	return p.OpenObject(ctx, name)
}

// NamesObject reports whether a location has the form s3://BUCKET/KEY, and does not end with a slash.
func NamesObject(location string) bool {
	rest, ok := strings.CutPrefix(location, S3Scheme)
	return ok && strings.Contains(rest, "/") && !strings.HasSuffix(rest, "/")
}

// OpenObject opens a location for which NamesObject is true.
func (p *Process) OpenObject(ctx context.Context, location string) (S3Object, error) {
	folder, name := path.Split(location)
	store, err := p.OpenStore(folder, Encryption{})
	if err != nil {
		return S3Object{}, err
	}
	body, err := store.Get(ctx, name)
	return S3Object{body, location}, err
}

// S3Object has a name for error messages and a size for a meter, as files have.
type S3Object struct {
	io.ReadCloser
	name string
}

// Name returns the location.
func (o S3Object) Name() string { return o.name }

// Size returns the number of bytes, or -1 if the server does not tell.
func (o S3Object) Size() int64 { return o.ReadCloser.(interface{ Size() int64 }).Size() }
