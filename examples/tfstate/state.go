package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"time"

	"github.com/quorate/quorate"
)

const versionsKept = 10

type versionKey struct {
	Name   string
	Number int64
}

// Version describes a version of a state. Its body is in another table, so that a listing stays cheap.
type Version struct {
	Bytes int
	Who   string
	At    time.Time
}

var (
	numbers  = quorate.NewCounters[string]("numbers") // of the newest version
	versions = quorate.NewTable[versionKey, Version]("versions")
	bodies   = quorate.NewTable[versionKey, []byte]("bodies")
	locks    = quorate.NewTable[string, []byte]("locks") // the holder's lock information, as JSON

	errLocked = quorate.Errorf("locked", "the caller does not hold the lock of this state")
)

// holder is a part of OpenTofu's lock information.
type holder struct{ ID, Who string }

// parse returns the zero holder for invalid information.
func parse(info []byte) (h holder) {
	if len(info) > 16<<10 || json.Unmarshal(info, &h) != nil {
		return holder{}
	}
	return h
}

// checkLock admits only the holder of a lock, and a caller without an id only while there is no lock.
func checkLock(tx *quorate.Tx, name, id string) (holder, error) {
	info, _ := locks.Get(tx, name)
	if h := parse(info); h.ID == id {
		return h, nil
	}
	return holder{}, errLocked.With(info)
}

// Lock locks a state. A retry by the holder succeeds.
type Lock struct {
	Name string
	Info []byte
}

// Apply implements quorate.Command.
func (l Lock) Apply(tx *quorate.Tx) (bool, error) {
	id := parse(l.Info).ID
	if id == "" {
		return false, quorate.Errorf(quorate.CodeInvalid, "lock information must be JSON with an ID, of at most 16 KiB")
	}
	if held, ok := locks.Get(tx, l.Name); ok && parse(held).ID != id {
		return false, errLocked.With(held)
	}
	locks.Put(tx, l.Name, l.Info)
	return true, nil
}

// Unlock releases a lock. Without information, which is how force-unlock may call it, it releases any holder's lock.
type Unlock Lock

// Apply implements quorate.Command.
func (u Unlock) Apply(tx *quorate.Tx) (bool, error) {
	held, ok := locks.Get(tx, u.Name)
	if ok && len(u.Info) > 0 && parse(u.Info).ID != parse(held).ID {
		return false, errLocked.With(held)
	}
	locks.Delete(tx, u.Name)
	return ok, nil
}

// Save stores a new version. OpenTofu sends no call id, so a retry is recognized by its content.
type Save struct {
	Name   string
	Body   []byte
	LockID string `default:""`
}

// Apply implements quorate.Command.
func (s Save) Apply(tx *quorate.Tx) (int64, error) {
	h, err := checkLock(tx, s.Name, s.LockID)
	if err != nil {
		return 0, err
	}
	newest, _ := numbers.Get(tx, s.Name)
	if body, ok := bodies.Get(tx, versionKey{s.Name, newest}); ok && bytes.Equal(body, s.Body) {
		return newest, nil
	}
	key := versionKey{s.Name, numbers.Add(tx, s.Name, 1)}
	versions.Put(tx, key, Version{len(s.Body), h.Who, tx.Now()})
	bodies.Put(tx, key, s.Body)
	prune(tx, s.Name, key.Number-versionsKept)
	return key.Number, nil
}

func prune(tx *quorate.Tx, name string, upTo int64) {
	for key := range versions.Keys(tx, quorate.From(versionKey{name, 1}), quorate.UpTo(versionKey{name, upTo})) {
		versions.Delete(tx, key)
		bodies.Delete(tx, key)
	}
}

// Remove deletes all versions of a state, unless it is locked.
type Remove struct{ Name string }

// Apply implements quorate.Command.
func (r Remove) Apply(tx *quorate.Tx) (bool, error) {
	if _, err := checkLock(tx, r.Name, ""); err != nil {
		return false, err
	}
	newest, _ := numbers.Get(tx, r.Name)
	prune(tx, r.Name, newest)
	return true, nil
}

// Load returns one version of a state, by default the newest.
type Load struct {
	Name   string
	Number int64 `default:"0"`
}

// Read implements quorate.Query.
func (l Load) Read(view *quorate.View) ([]byte, error) {
	newest, _ := numbers.Get(view, l.Name)
	if body, ok := bodies.Get(view, versionKey{l.Name, cmp.Or(l.Number, newest)}); ok {
		return body, nil
	}
	return nil, quorate.Errorf(quorate.CodeNotFound, "no such state or version")
}

// History lists the versions of a state, newest first.
type History struct{ Name string }

// Read implements quorate.Query.
func (h History) Read(view *quorate.View) (quorate.Page[versionKey, Version], error) {
	return quorate.PageOf(view, versions.Backward, "", versionsKept, quorate.PrefixFields(versionKey{Name: h.Name}, 1))
}

var service = quorate.Define("tfstate", quorate.SizeLimit(quorate.SizeLimitMax), numbers, versions, bodies, locks,
	quorate.Write[Lock]("LOCK", "Lock a state."),
	quorate.Write[Unlock]("UNLOCK", "Unlock a state."),
	quorate.Write[Save]("SAVE", "Store a new version of a state."),
	quorate.Write[Remove]("REMOVE", "Delete all versions of a state."),
	quorate.Read[Load]("LOAD", "Return a version of a state."),
	quorate.Read[History]("HISTORY", "List the versions of a state."),
)
