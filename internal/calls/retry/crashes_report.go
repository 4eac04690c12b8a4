package retry

import (
	"slices"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/values"
)

// A call of the Go client crashes some nodes under the eyes of the client, and others behind a node that forwards it. Only the
// client can add them up. So a forwarding node reports its losses in the Value of the errors after which the client retries:
//
//	a list with one element for each loss: a list of the node's peer address, and of whether it was found down

// Loss is a node that has closed its connection while it had forwarded calls.
type Loss struct {
	Peer string
	// Crashed is Unanswered.Crashed.
	Crashed bool
}

// Losses returns the recent losses that may have been crashes.
func (c *Crashes) Losses() (losses []Loss) {
	for _, u := range c.crashes {
		if !u.isOld() {
			losses = append(losses, Loss{u.Node, true})
		}
	}
	for _, u := range c.suspects {
		if !u.isOld() && !u.Crashed && u.Closed() {
			losses = append(losses, Loss{u.Node, false})
		}
	}
	return losses
}

// ReportLosses adds losses to the replies of a Go client's calls that no node could serve.
func ReportLosses(replies []quorate.Reply, losses []Loss) {
	if len(losses) == 0 {
		return
	}
	var report []values.Value
	for _, loss := range losses {
		report = append(report, values.List(values.Bytes(loss.Peer), values.Bool(loss.Crashed)))
	}
	for i := range replies {
		if e, ok := carrierOfReport(replies[i]); ok {
			reporting := *e // errors are shared
			reporting.Value = values.List(report...)
			replies[i].Err = &reporting
		}
	}
}

// TakeLosses removes the report from replies, and returns its losses.
func TakeLosses(replies []quorate.Reply) (losses []Loss) {
	for i := range replies {
		e, ok := carrierOfReport(replies[i])
		if !ok {
			continue
		}
		report := e.Value.List()
		if len(report) == 0 || slices.ContainsFunc(report, isNoLoss) {
			continue
		}
		losses = nil // each reply has the same report
		for _, loss := range report {
			losses = append(losses, Loss{loss.List()[0].Text(), loss.List()[1].Bool()})
		}
		plain := *e
		plain.Value = values.Value{}
		replies[i].Err = &plain
	}
	return losses
}

// carrierOfReport returns the error of a reply that says that no node could serve its call.
func carrierOfReport(reply quorate.Reply) (*quorate.Error, bool) {
	e, ok := reply.Err.(*quorate.Error)
	return e, ok && reply.Revision == 0 && e.Code == quorate.CodeUnavailable
}

// isNoLoss reports whether a value is no element of a report. A wrapper of the node may return errors with values of its own.
func isNoLoss(element values.Value) bool {
	fields := element.List()
	return len(fields) < 2 || fields[0].Kind() != values.KindBytes || fields[1].Kind() != values.KindBool
}
