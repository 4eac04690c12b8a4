package backup_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing/iotest"
	"time"

	"github.com/quorate/quorate/backup"
)

// bucket holds files in memory. Each of its clients is a backup.Store with faults of its own.
type bucket struct {
	now func() time.Time

	// mu guards files, policy, and the fields of all clients.
	mu     sync.Mutex
	files  map[string]file
	policy policy
}

// policy is how a bucket treats all its clients.
type policy struct {
	// lock is how long a file can be neither replaced nor deleted. The lock of the file held never ends.
	lock time.Duration
	held string
	// versions, unless it is 0, is how often a name can be stored.
	versions int
	refusal  error
	// missing, if set, selects the files that Get does not find. With unlisted, List omits them too.
	missing  func(name string) bool
	unlisted bool
}

func (b *bucket) setPolicy(p policy) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.policy = p
}

func (p policy) misses(name string) bool { return p.missing != nil && p.missing(name) }

// refusal returns an error if the policy protects a file.
func (s *memStore) refusal(name string, replaces bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.policy
	f, ok := s.files[name]
	locked := name == p.held || p.lock > 0 && s.now().Sub(f.stored) < p.lock
	if ok && (locked || replaces && p.versions > 0 && f.versions >= p.versions) {
		s.usage.refused++
		return p.refusal
	}
	return nil
}

// file is a file in a bucket. Its data never changes.
type file struct {
	data     []byte
	stored   time.Time
	by       *memStore
	versions int
}

func newBucket(now func() time.Time) *bucket {
	return &bucket{now: now, files: make(map[string]file)}
}

// client returns a new client without faults.
func (b *bucket) client() *memStore { return &memStore{bucket: b} }

// contents returns the files by their names.
func (b *bucket) contents() map[string]file {
	b.mu.Lock()
	defer b.mu.Unlock()
	return maps.Clone(b.files)
}

// names returns the sorted names of the files that end with suffix.
func (b *bucket) names(suffix string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(b.contents())), func(name string) bool {
		return !strings.HasSuffix(name, suffix)
	})
}

// fault is a set of ways in which a client of a bucket fails.
type fault uint

const (
	refusesLists fault = 1 << iota
	refusesReads
	refusesWrites
	refusesDeletes
	losesAnswers   // Put and Delete take effect and return an error
	damagesUploads // Put drops the second half of a file and returns nil
	breaksReads    // a reader fails after half of its file
	stalls         // each request first waits for stallTime
	hangs          // each request waits until its context ends
	onlyBackups    // the other faults of the set spare reads of files that are not backups
	sometimes      // the other faults of the set affect only some requests

	healthy fault = 0
	fails         = refusesLists | refusesReads | refusesWrites | refusesDeletes
)

// stallTime is the delay of the fault stalls.
const stallTime = 4 * time.Second

// faultPeriod is the number of chances of which the fault sometimes takes one. It is prime, so that each kind of
// request gets its turn.
const faultPeriod = 11

// errStore is wrapped by the errors that a fault causes.
var errStore = errors.New("the store has a fault")

// memStore is a client of a bucket.
type memStore struct {
	*bucket
	fault fault
	// chances counts how often a fault could have affected a request.
	chances int
	usage   usage
	// afterPut, if set, is called with the name of each stored file.
	afterPut func(name string)
}

// usage is what a client has done.
type usage struct {
	// stored, deleted and missed are the names of files.
	stored, deleted, missed []string
	// refused counts the requests that the policy has refused.
	requests, refused int
	// open is the number of readers that are not closed, and requests that have not returned.
	open int
	// met is the faults that have affected a request.
	met fault
}

func (s *memStore) setFault(f fault) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fault = f
}

func (s *memStore) setAfterPut(f func(name string)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.afterPut = f
}

func (s *memStore) used() usage {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.usage
}

// meets reports whether the client has a fault, and notes that it took effect.
func (s *memStore) meets(f fault) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.fault&f == 0 {
		return false
	}
	s.chances++
	if s.fault&sometimes != 0 && s.chances%faultPeriod != 0 {
		return false
	}
	s.usage.met |= f
	return true
}

func (s *memStore) addOpen(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.usage.open += n
}

// admit returns nil when a request may proceed. refusal is the fault that refuses its kind.
func (s *memStore) admit(ctx context.Context, refusal fault) error {
	s.addOpen(1)
	defer s.addOpen(-1)
	s.mu.Lock()
	s.usage.requests++
	s.mu.Unlock()
	if s.meets(hangs) {
		<-ctx.Done()
	}
	if s.meets(stalls) {
		select {
		case <-ctx.Done():
		case <-time.After(stallTime):
		}
	}
	if s.meets(refusal) {
		return fmt.Errorf("%w: access denied", errStore)
	}
	return ctx.Err()
}

// answer returns the result of a request that took effect.
func (s *memStore) answer() error {
	if s.meets(losesAnswers) {
		return fmt.Errorf("%w: connection reset", errStore)
	}
	return nil
}

func (s *memStore) Put(ctx context.Context, name string, write func(io.Writer) error) error {
	var data bytes.Buffer
	if err := write(&data); err != nil {
		return err
	}
	if err := s.admit(ctx, refusesWrites); err != nil {
		return err
	}
	if err := s.refusal(name, true); err != nil {
		return err
	}
	if s.meets(damagesUploads) {
		data.Truncate(data.Len() / 2)
	}
	s.mu.Lock()
	s.files[name] = file{data.Bytes(), s.now(), s, s.files[name].versions + 1}
	s.usage.stored = append(s.usage.stored, name)
	afterPut := s.afterPut
	s.mu.Unlock()
	if afterPut != nil {
		afterPut(name)
	}
	return s.answer()
}

func (s *memStore) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	refusal, breakage := refusesReads, breaksReads
	if !strings.HasSuffix(name, ".qbk") && s.meets(onlyBackups) {
		refusal, breakage = healthy, healthy
	}
	if err := s.admit(ctx, refusal); err != nil {
		return nil, err
	}
	s.mu.Lock()
	f, ok := s.files[name]
	if s.policy.misses(name) {
		ok = false
		s.usage.missed = append(s.usage.missed, name)
	}
	s.mu.Unlock()
	if !ok {
		return nil, fmt.Errorf("%s: %w", name, fs.ErrNotExist)
	}
	var r io.Reader = bytes.NewReader(f.data)
	if s.meets(breakage) {
		r = io.MultiReader(io.LimitReader(r, int64(len(f.data)/2)), iotest.ErrReader(fmt.Errorf("%w: connection reset", errStore)))
	}
	s.addOpen(1)
	return &memReader{r, sync.OnceFunc(func() { s.addOpen(-1) })}, nil
}

type memReader struct {
	io.Reader
	release func()
}

func (r *memReader) Close() error {
	r.release()
	return nil
}

func (s *memStore) List(ctx context.Context, prefix string) ([]backup.Object, error) {
	if err := s.admit(ctx, refusesLists); err != nil {
		return nil, err
	}
	var objects []backup.Object
	s.mu.Lock()
	defer s.mu.Unlock()
	for name, f := range s.files { // in no order, since Store promises none
		if strings.HasPrefix(name, prefix) && !(s.policy.unlisted && s.policy.misses(name)) {
			objects = append(objects, backup.Object{Name: name, Size: int64(len(f.data))})
		}
	}
	return objects, nil
}

func (s *memStore) Delete(ctx context.Context, name string) error {
	if err := s.admit(ctx, refusesDeletes); err != nil {
		return err
	}
	if err := s.refusal(name, false); err != nil {
		return err
	}
	s.mu.Lock()
	delete(s.files, name)
	s.usage.deleted = append(s.usage.deleted, name)
	s.mu.Unlock()
	return s.answer()
}

func (s *memStore) String() string { return "memory" }
