package settings

import (
	"os"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/text/textfile"
)

const (
	// replacementTime is how long a login waits for a password file that has just been found missing or empty.
	replacementTime = time.Second
	// replacementInterval is how often it reads the file meanwhile.
	replacementInterval = 20 * time.Millisecond
)

// PasswordFile is the password of a client, which may be rotated while a command runs.
type PasswordFile struct {
	flag, name string
	// regular is false for a pipe, as with <(command) in a shell. It can be read only once.
	regular bool

	// mu guards the fields below.
	mu sync.Mutex
	// password is what the last successful read has returned.
	password string
	// unreadableSince is zero unless the last read has failed.
	unreadableSince time.Time
}

// OpenPasswordFile reads a password. flag is the name of the flag that names the file, for errors.
func OpenPasswordFile(flag, name string) (*PasswordFile, error) {
	password, err := ReadPassword(flag, name)
	if err != nil {
		return nil, err
	}
	info, err := os.Stat(name)
	return &PasswordFile{flag: flag, name: name, regular: err == nil && info.Mode().IsRegular(), password: password}, nil
}

// Current returns the password that the file has now, or the last one that it had. f may be nil.
func (f *PasswordFile) Current() string {
	if f == nil {
		return ""
	}
	for {
		password, replacing := f.reread()
		if !replacing {
			return password
		}
		time.Sleep(replacementInterval)
	}
}

// reread returns the last password that the file had, and whether the file may be in the middle of its replacement.
func (f *PasswordFile) reread() (password string, replacing bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.regular || textfile.IsSpecial(f.name) {
		return f.password, false
	}
	password, err := ReadPassword(f.flag, f.name)
	if err != nil {
		if f.unreadableSince.IsZero() {
			f.unreadableSince = time.Now()
		}
		return f.password, time.Since(f.unreadableSince) < replacementTime
	}
	f.unreadableSince = time.Time{}
	f.password = password
	return f.password, false
}
