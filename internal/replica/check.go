package replica

import (
	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal"
	"github.com/quorate/quorate/internal/retry"
)

// check separates invalid calls from the valid ones, and returns these under the names of their
// operations. If all are valid and have these names already, as from an API server, it returns the
// slice itself. admit, if not nil, can refuse a valid call.
func check(service *quorate.Service, calls []quorate.Call, admit func(*quorate.Call) error) (valid []quorate.Call, invalid retry.Refused) {
	valid = calls
	same := true
	for i := range calls {
		op, err := internal.Check(service, calls[i])
		if err == nil && admit != nil {
			err = admit(&calls[i])
		}
		if same && err == nil && calls[i].Name == op.Name() {
			continue
		}
		if same {
			same, valid = false, append(make([]quorate.Call, 0, len(calls)), calls[:i]...)
		}
		if err != nil {
			invalid.Add(i, err)
			continue
		}
		call := calls[i]
		call.Name = op.Name()
		valid = append(valid, call)
	}
	return valid, invalid
}
