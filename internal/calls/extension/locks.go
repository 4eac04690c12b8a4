package extension

import (
	"context"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
)

// Locks is what the command line needs of package lease. Importing that package would define its tables and operations, and so
// link them into every program. The names in this file stand for those of package lease, which documents them.
type Locks struct {
	// Parts has the tables and operations of the package.
	Parts               *quorate.Service
	HoldersMax          int
	ErrHeld             *quorate.Error
	ErrEnded, ErrLapsed error

	Keep func(ctx context.Context, on quorate.Executor, ttl time.Duration) (LockSession, error)
	// List asks the query Locks.
	List     func(ctx context.Context, on quorate.Executor, prefix, after string) (ClaimPage, error)
	Overview func(ctx context.Context, on quorate.Executor) (LocksSummary, error)
}

// LocksOf returns the Locks of a service, or nil if the service does not include lease.Service.
func LocksOf(s *quorate.Service) *Locks {
	if all := bridge.Extensions[*Locks](s); len(all) > 0 {
		return all[0]
	}
	return nil
}

// LockSession is a lease.Session.
type LockSession interface {
	Acquire(context.Context, LockRequest) (Hold, error)
	Close(context.Context) error
}

// LockRequest has the fields of lease.Acquire that the caller of a session chooses.
type LockRequest struct {
	Name, Value string
	Limit       int
	Try         bool
	HoldMin     time.Duration
}

// Hold is a *lease.Hold.
type Hold interface {
	Token() uint64
	Context() context.Context
	ValidUntil() (deadline time.Time, renewed <-chan struct{})
}

// The values of Claim.State that the command line tells from the others.
const (
	ClaimQueued = "queued"
	ClaimKept   = "kept"
)

// Claim has the fields of lease.Claim, and the same JSON.
type Claim struct {
	Name    string
	State   string
	Host    string
	Process int
	User    string
	Age     time.Duration
	Session uint64
	Claim   uint64
	Token   uint64
	Value   string
}

// ClaimPage has the fields of lease.ClaimPage.
type ClaimPage struct {
	Claims []Claim
	Next   string
	More   bool
}

// LocksSummary has the fields of lease.Summary.
type LocksSummary struct {
	Held, Contended, Queued int
	Partial                 bool
	Locks                   []LockSummary
}

// LockSummary has the fields of lease.LockSummary.
type LockSummary struct {
	Name           string
	Held, Queued   int
	Holders, Queue []Claim
}
