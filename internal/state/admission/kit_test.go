package admission_test

import (
	"iter"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/state/admission"
)

// leader is a gate with a term, a log time and users.
type leader struct {
	*admission.Gate
	users *acl.List
	term  uint64
	now   logtime.Time
}

func newLeader(c admission.Config) *leader {
	return &leader{Gate: admission.NewGate(c), users: acl.Load(nil), term: 1, now: 1e9}
}

// pass advances log time.
func (l *leader) pass(d time.Duration) { l.now = l.now.Add(d) }

// begin begins an entry with one call.
func (l *leader) begin(call quorate.Call) admission.Entry {
	return l.Begin([]quorate.Call{call}, l.users, l.term, l.now)
}

// write charges an entry with one command that grows the rows by so many bytes.
func (l *leader) write(call quorate.Call, bytes int) error {
	e := l.begin(call)
	size := max(bytes, 1)
	if err := e.Charge(&call, l.users.LoggedIn(bridge.Raw(&call).Login), growth(bytes), 0, size); err != nil {
		return err
	}
	e.End(size)
	return nil
}

// growth implements admission.Writes.
type growth int64

func (g growth) Shrinks() bool     { return g <= 0 }
func (g growth) RowsGrowth() int64 { return int64(g) }

// from returns a call that comes from an address.
func from(address string) quorate.Call {
	call := quorate.Call{Name: "PUT"}
	bridge.Raw(&call).Address = address
	return call
}

// storedUsers implements acl.Scanner. It has the rules of each user.
type storedUsers map[string]string

func (s storedUsers) Scan(_, _ []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func([]byte, []byte) bool) {
		for name, rules := range s {
			if !yield(acl.Key(name), []byte(rules)) {
				return
			}
		}
	}
}

// isOverloaded reports whether a call was refused with that code, and was not applied.
func isOverloaded(err error) bool {
	return quorate.CodeOf(err) == quorate.CodeOverloaded && !quorate.OutcomeUnknown(err)
}
