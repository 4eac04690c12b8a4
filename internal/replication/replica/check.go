package replica

import (
	"slices"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/retry"
)

// check separates invalid calls from the valid ones, and returns these under the names of their
// operations. If all are valid and have these names already, as from an API server, it returns the
// slice itself. admit, if not nil, can refuse a valid call.
func check(service *quorate.Service, calls []quorate.Call, admit func(*quorate.Call) error) (valid []quorate.Call, invalid retry.Refused) {
	valid = calls
	same := true
	for i := range calls {
		op, err := bridge.Check(service, calls[i])
		if err == nil && admit != nil {
			err = admit(&calls[i])
		}
		if same && err == nil && calls[i].Name == op.Name() {
			continue
		}
		if same {
			same = false
			valid = append(make([]quorate.Call, 0, len(calls)), calls[:i]...)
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

// withShapeRefusals refuses the calls that this release would misread, before Validate can find fault with a
// misread value. It does not modify its argument.
func (r *Replica) withShapeRefusals(calls []quorate.Call) []quorate.Call {
	cloned := false
	for i := range calls {
		err := r.data.Machine.CheckCall(&calls[i])
		if err == nil || bridge.Raw(&calls[i]).Refusal != nil {
			continue
		}
		if !cloned {
			calls = slices.Clone(calls)
			cloned = true
		}
		bridge.Raw(&calls[i]).Refusal = err
	}
	return calls
}
