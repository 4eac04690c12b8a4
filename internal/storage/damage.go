package storage

import (
	"errors"
	"fmt"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/base/invariant"
)

// A store knows whether it is damaged, so that every reader follows one rule, and so that the damage ends with the store.
//
//	suspect     it may be damaged; otherwise as distrusted
//	distrusted  it still merges and can be read, but is the source of no snapshot, unless only its manifest is damaged
//	unusable    it has failed with ErrDamaged: all its views are invalid

// Suspect marks the store as suspect, or takes that back if reason is nil.
func (s *Store) Suspect(reason error) { s.suspicion.Store(&reason) }

// Distrust marks the store as damaged with a reason that wraps ErrDamaged, or takes that back if reason is nil.
func (s *Store) Distrust(reason error) { s.distrust.Store(&reason) }

// Condemn makes the store unusable. The reason wraps ErrDamaged, and Options.Failed is called with it.
func (s *Store) Condemn(reason error) {
	invariant.Must(errors.Is(reason, ErrDamaged), "only a damaged state is condemned: %v", reason)
	s.fail.set(reason)
}

// Unusable returns the damage that has made the store fail, or nil.
func (s *Store) Unusable() error {
	if err := s.fail.get(); err != nil && errors.Is(err, ErrDamaged) {
		return err
	}
	return nil
}

// failInBackground fails the store with an error of Pebble's own work. Pebble repeats that work without a pause, and a
// damaged store stays until another member can replace it. So the store closes itself, once Open has finished with it.
func (s *Store) failInBackground(err error) {
	s.fail.set(fmt.Errorf("write state %s: %w", s.dir, err))
	if s.Unusable() != nil && s.current.Load() != nil {
		_ = s.Close() // a store that has failed closes in the background
	}
}

// Damage returns why the store is unusable, distrusted or suspect, or nil. Only a suspicion is no ErrDamaged.
func (s *Store) Damage() error { return s.damageExcept(nil) }

// RowDamage is like Damage, but ignores a damaged manifest. The only node of a cluster can still save its rows then.
func (s *Store) RowDamage() error { return s.damageExcept(errRowsIntact) }

func (s *Store) damageExcept(ignored error) error {
	if err := s.Unusable(); err != nil {
		return err
	}
	for _, reason := range [...]*error{s.distrust.Load(), s.suspicion.Load()} {
		if reason != nil && *reason != nil && !errors.Is(*reason, ignored) {
			return *reason
		}
	}
	return nil
}

// Placeholder returns an unusable store that stands for a directory which Open has found damaged. It changes no file.
func Placeholder(o Options, damage error) (*Store, error) {
	s, err := openEmpty(o)
	if err != nil {
		return nil, err
	}
	s.Condemn(damage)
	return s, s.Close()
}

// releaseMax bounds the wait for a Pebble that has failed, which may never close.
const releaseMax = 5 * time.Second

// Release closes a store that may be unusable, and waits for its files, which Windows cannot rename or delete while they are open.
func (s *Store) Release() {
	_ = s.Close() // a store that has failed closes in the background
	select {
	case <-s.released:
	case <-time.After(releaseMax):
	}
}

// unusableHeadroom is the Headroom of an unusable store. Only the log grows, and the files count as those of another
// program.
func (s *Store) unusableHeadroom() (Headroom, error) {
	disk, err := s.fs.GetDiskUsage(s.dir)
	if errors.Is(err, vfs.ErrUnsupported) {
		return Headroom{}, errors.ErrUnsupported
	}
	free, reserve, replies := int64(disk.AvailBytes), DiskReserve(disk), int64(disk.TotalBytes/repliesShare)
	return Headroom{Total: growth(free, 0, reserve), Replies: replies, Sessions: replies, Reserve: reserve, Free: free}, err
}
