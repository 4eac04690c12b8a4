package textfile

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
)

// The limits of files that are read whole. They are for a path that names the wrong file, such as a backup.
const (
	// SettingsBytesMax bounds a file with a secret, a password, a token or AWS profiles: 5,000 profiles of 200 bytes.
	SettingsBytesMax = 1 << 20
	// PEMBytesMax bounds a file with certificates or a key. Debian's bundle of all public CAs has under 1 MiB.
	PEMBytesMax = 4 << 20
)

// ErrTooLarge is wrapped by the error for a file over its limit.
var ErrTooLarge = errors.New("the file is over the limit")

// ReadBytes returns the content of a file, a pipe or a device without decoding it. It refuses more than bytesMax,
// which is a whole number of KiB. Each error is a *fs.PathError.
func ReadBytes(name string, bytesMax int) ([]byte, error) {
	file, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	if info, err := file.Stat(); err == nil && info.Size() > int64(bytesMax) {
		return nil, tooLarge(name, bytesMax) // without reading: certificates are reloaded for each handshake
	}
	content, err := io.ReadAll(io.LimitReader(file, int64(bytesMax)+1))
	if err != nil {
		return nil, err
	}
	if len(content) > bytesMax {
		return nil, tooLarge(name, bytesMax)
	}
	return content, nil
}

func tooLarge(name string, bytesMax int) error {
	limit := fmt.Sprintf("%d KiB", bytesMax>>10)
	if bytesMax%(1<<20) == 0 {
		limit = fmt.Sprintf("%d MiB", bytesMax>>20)
	}
	return &fs.PathError{Op: "read", Path: name, Err: fmt.Errorf("%w of %s: check that the path names the right file", ErrTooLarge, limit)}
}

// IsSpecial reports whether a file exists and is not a regular file. Such a file is not reloaded: a pipe can be read
// only once, and opening it waits for a writer.
func IsSpecial(name string) bool {
	info, err := os.Stat(name)
	return err == nil && !info.Mode().IsRegular()
}
