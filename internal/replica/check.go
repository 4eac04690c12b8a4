package replica

import (
	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal"
)

// invalidCalls are the calls of a slice that are not valid, in their order. There are usually none.
type invalidCalls []invalidCall

type invalidCall struct {
	index int // in the slice
	err   error
}

// check separates invalid calls from the valid ones, and returns these under the names of their
// operations. If all are valid and have these names already, as from an API server, it returns the
// slice itself. admit, if not nil, can refuse a valid call.
func check(service *quorate.Service, calls []quorate.Call, admit func(*quorate.Call) error) (valid []quorate.Call, invalid invalidCalls) {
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
			invalid = append(invalid, invalidCall{i, err})
			continue
		}
		call := calls[i]
		call.Name = op.Name()
		valid = append(valid, call)
	}
	return valid, invalid
}

// merge returns the replies to the whole slice, given those to its valid calls.
func (invalid invalidCalls) merge(replies []quorate.Reply) []quorate.Reply {
	if len(invalid) == 0 {
		return replies
	}
	all := make([]quorate.Reply, 0, len(replies)+len(invalid))
	for _, call := range invalid {
		before := call.index - len(all)
		all = append(all, replies[:before]...)
		all, replies = append(all, quorate.Reply{Err: call.err}), replies[before:]
	}
	return append(all, replies...)
}
