// Command limiter is a rate limiter shared by many servers. It limits the calls of each key in a
// period, such as 100 per second for each user.
//
// It uses the generic cell rate algorithm (ITU-T I.371): each call pushes a time into the future,
// by the period divided by the limit, and is refused if that time gets more than a period ahead. So
// an idle key may use its whole limit in one burst, and a period never contains more than twice the
// limit. The cluster has one clock, so the clocks of the servers need not agree.
package main

import (
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/cli"
)

// Allow asks whether a call is within the limit, and counts it if so.
type Allow struct {
	Key   string        `doc:"whose calls are limited, such as a user"`
	Limit int64         `doc:"calls per period"`
	Per   time.Duration `doc:"length of the period" default:"1s"`
	Cost  int64         `doc:"how many calls this one counts as" default:"1"`
}

// Verdict is the result of Allow.
type Verdict struct {
	Allowed   bool
	Remaining int64 // number of further calls that are allowed immediately
	// RetryAfter is the time until this call is allowed, unless others come first. It is 0 if the
	// call was allowed.
	RetryAfter time.Duration
}

// Limits of the arguments, so that times do not overflow.
const (
	limitMax = 1_000_000
	perMax   = 24 * time.Hour
)

// paid holds the time at which each key regains its whole limit. The row expires at that time.
var paid = quorate.NewTable[string, time.Time]("paid")

// Validate implements quorate.Validator.
func (a Allow) Validate() error {
	switch {
	case a.Limit < 1 || a.Limit > limitMax:
		return quorate.Errorf(quorate.CodeInvalid, "limit is %d, not between 1 and %d", a.Limit, limitMax)
	case a.Per < time.Millisecond || a.Per > perMax:
		return quorate.Errorf(quorate.CodeInvalid, "per is %v, not between 1ms and %v", a.Per, perMax)
	case a.Cost < 1 || a.Cost > a.Limit:
		return quorate.Errorf(quorate.CodeInvalid, "cost is %d, not between 1 and the limit", a.Cost)
	}
	return nil
}

// Apply implements quorate.Command.
func (a Allow) Apply(tx *quorate.Tx) (Verdict, error) {
	limit, period := time.Duration(a.Limit), a.Per
	each := (period + limit - 1) / limit // time per call; rounded up, so that the limit is never exceeded
	now := tx.Now()
	until, _ := paid.Get(tx, a.Key)
	owed := max(0, until.Sub(now))
	after := owed + each*time.Duration(a.Cost)
	if wait := after - each*limit; wait > 0 {
		return Verdict{Remaining: remaining(limit, each, owed), RetryAfter: wait}, nil
	}
	end := now.Add(after)
	paid.PutWithExpiry(tx, a.Key, end, end)
	return Verdict{Allowed: true, Remaining: remaining(limit, each, after)}, nil
}

// remaining returns how many more calls are allowed. It is 0 if the key used more under a higher
// limit.
func remaining(limit, each, owed time.Duration) int64 {
	return max(0, int64(limit-(owed+each-1)/each))
}

var service = quorate.Define("limiter", paid,
	quorate.Write[Allow]("ALLOW", "Ask whether a call is within the limit, and count it if so."),
)

func main() { cli.Main(service) }
