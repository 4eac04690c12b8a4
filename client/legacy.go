package client

import (
	"errors"
	"strings"
)

// Legacy(v0.3.0): this file recognizes the nodes of that release, which know no traces.

// refusesTraces reports whether an attempt has failed because its node, of release v0.3.0 or older, knows no traces.
func refusesTraces(err error) bool {
	refusal, ok := errors.AsType[frameRefusal](err)
	return ok && strings.Contains(string(refusal), "call with flags")
}
