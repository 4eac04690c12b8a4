package cli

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

// passwordFile is the password of a client, which may be rotated while a command runs.
type passwordFile struct {
	flag, name string
	// regular is false for a pipe, as with <(command) in a shell. It can be read only once.
	regular bool

	// mu guards the fields below.
	mu sync.Mutex
	// text and former are the last results of readPasswords, and chosen is the one with which the client logs in.
	text, former, chosen string
	// unreadableSince is zero unless the last read has failed.
	unreadableSince time.Time
}

func openPasswordFile(flag, name string) (*passwordFile, error) {
	text, former, err := readPasswords(flag, name)
	if err != nil {
		return nil, err
	}
	info, err := os.Stat(name)
	return &passwordFile{flag: flag, name: name, regular: err == nil && info.Mode().IsRegular(), text: text, former: former, chosen: text}, nil
}

// current returns the password that the file has now, or the last one that it had. f may be nil.
func (f *passwordFile) current() string {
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
func (f *passwordFile) reread() (password string, replacing bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.regular || textfile.IsSpecial(f.name) {
		return f.chosen, false
	}
	text, former, err := readPasswords(f.flag, f.name)
	if err != nil {
		if f.unreadableSince.IsZero() {
			f.unreadableSince = time.Now()
		}
		return f.chosen, time.Since(f.unreadableSince) < replacementTime
	}
	f.unreadableSince = time.Time{}
	if text != f.text {
		f.text, f.former, f.chosen = text, former, text
	}
	return f.chosen, false
}

// isAmbiguous reports whether release v0.2.0 has read another password from the file.
//
// Legacy(v0.2.0): this method, useFormer and the field former exist for formerPassword.
func (f *passwordFile) isAmbiguous() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.text != f.former
}

// useFormer chooses that password until the file changes.
func (f *passwordFile) useFormer() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.chosen = f.former
}
