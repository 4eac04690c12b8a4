package retry

import "github.com/quorate/quorate"

// Refused holds the calls of a slice that are answered without an attempt. There are usually none.
type Refused []refusedCall

type refusedCall struct {
	index int // in the slice
	err   error
}

// Add refuses the call at an index, which is after those of all others.
func (r *Refused) Add(index int, err error) { *r = append(*r, refusedCall{index, err}) }

// Merge returns the replies to the whole slice, given those to its other calls.
func (r Refused) Merge(replies []quorate.Reply) []quorate.Reply {
	if len(r) == 0 {
		return replies
	}
	all := make([]quorate.Reply, 0, len(replies)+len(r))
	for _, call := range r {
		before := call.index - len(all)
		all = append(all, replies[:before]...)
		all, replies = append(all, quorate.Reply{Err: call.err}), replies[before:]
	}
	return append(all, replies...)
}
