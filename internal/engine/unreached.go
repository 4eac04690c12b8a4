package engine

import "errors"

// ErrMemberUnreached is a cause of the refusal that a client returns if every member that it has reached refuses a
// call for its release, and another member could not be asked. A caller that knows that the cluster has served the
// operation should retry.
var ErrMemberUnreached = errors.New("a member that may accept the call could not be reached")
