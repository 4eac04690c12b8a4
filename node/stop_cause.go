package node

import (
	"errors"
	"strings"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/core"
)

var errClosing = quorate.Errorf(quorate.CodeUnavailable, "the node is closing")

// withStopCause adds the error that has stopped the node, if there is one, to the error of a call that the node was
// unavailable for. The parts of a node know only that they are closing. The code and the outcome stay as they are.
func (n *Node) withStopCause(err error) error {
	e, ok := err.(*quorate.Error)
	if !ok || e == nil || e.Code != quorate.CodeUnavailable {
		return err
	}
	cause := n.Err()
	if cause == nil {
		return err
	}
	explained := *e
	if outcome, ok := strings.CutSuffix(e.Message, errClosing.Message); ok {
		explained.Message = outcome + n.stopped().Error()
	} else {
		explained.Message += "; " + n.stopped().Error()
	}
	return core.WithCause(&explained, errors.Join(err, cause))
}
