package core

import (
	"cmp"

	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/internal/types/packed"
	"github.com/quorate/quorate/values"
)

// A nested call runs inside another call, with its defaults and Validate, and can fail alone. runNested is the one way to make
// one: for TXN, scripts, v010.Call, DoIn and AskIn.
//
// A step of the service (DoIn, AskIn) needs the rights for its rows, but none for its operation. Such a right would also let the
// user call that operation alone. A panic ends only the nested call. In a savepoint it continues instead, because released
// programs rely on that to end a transaction.

// How deep nested calls may be. The limit of v010.Call is that of release v0.1.0, whose logs are replayed. The
// other only turns an endless recursion into an error, before the stack ends the process.
const (
	callDepthMax = 4
	stepDepthMax = 64
)

// Call runs a nested call that the caller of the transaction has chosen.
func (h *Handle) Call(call args.Call) (value values.Value, err error) {
	nested := callInTxn(call)
	err = errEnded() // also if the call is abandoned
	h.use(func() { value, err = h.runNested(nested.Name, &nested.Call, false) })
	return packed.Unpack(value), err
}

// Step runs a nested call that the service has chosen, as a step of its own operation. So the user needs no right for it, and its
// result is no part of a reply.
func (h *Handle) Step(name string, call *Call) (value values.Value, err error) {
	if err := h.descend(name, stepDepthMax); err != nil {
		return value, err
	}
	defer h.ascend()
	err = errEnded()
	h.use(func() { value, err = h.runNested(name, call, true) })
	return value, err
}

// runNested needs the lock, so other goroutines wait until the nested call has ended.
func (h *Handle) runNested(name string, call *Call, isStep bool) (values.Value, error) {
	op, decoded, err := h.service.CheckAndDecode(name, "", "", call)
	switch {
	case err != nil:
		return values.Value{}, h.report(name, err)
	case op.writes && h.writable == nil:
		return values.Value{}, Errorf(CodeInvalid, "%s is a command, which a query cannot run", name)
	case isStep:
		own := *op
		own.info.Container = true
		op = &own
	}
	h.squash()
	saved := h.save(op.writes)
	inner := h.openNested(op.name)
	inner.at.enterNested(op)
	inner.at.ResultMax = ResultMaxMin
	if isStep {
		inner.at.ResultMax = 0 // its result is no part of a reply
	}
	if op.info.UserCode != 0 && h.writable != nil {
		// h is locked until the call ends, so inner must answer the reads that the call makes through a node.
		h.at.Scope.switchTo(inner)
		defer h.at.Scope.switchTo(h)
	}
	value, err := op.With(cmp.Or(decoded, call.Raw.Decoded)).Run(inner, call.Raw.Args)
	inner.mu.Lock()
	defer inner.mu.Unlock()
	h.at.Database, h.at.ReadCaller, h.at.Scanned = inner.at.Database, inner.at.ReadCaller, inner.at.Scanned
	h.at.NextExpiry, h.writtenBytes, h.lastTable, h.rand = inner.at.NextExpiry, inner.writtenBytes, inner.lastTable, inner.rand
	if err = h.report(op.name, err); !isStep {
		err = h.countReply(inner.resultBytes+value.Size(), err)
	}
	if err := h.settle(saved, err); err != nil {
		return values.Value{}, markNestedBlocked(err)
	}
	return value, nil
}

// openNested returns the handle of a nested call.
func (h *Handle) openNested(operation string) *Handle {
	outer, inner := Hooks.NewTx()
	inner.OpenView(h, h.service, h.state, &h.at)
	inner.outer, inner.writable, inner.at.Operation = outer, h.writable, operation
	inner.err, inner.replay, inner.depth, inner.rand = h.err, h.replay, h.depth, h.rand
	inner.resultBytes, inner.writtenBytes, inner.squasher.at = h.resultBytes, h.writtenBytes, h.writtenBytes
	inner.attached, inner.scheduled = h.attached, h.scheduled
	return inner
}

// countReply returns the error of a nested call that has returned err, and refuses replies that are too large together.
// total is their size if the call has succeeded.
func (h *Handle) countReply(total int, err error) error {
	if err == nil {
		if err = checkResults(total); err == nil {
			h.resultBytes = total
			return nil
		}
	}
	if e, coded := Hooks.ErrorOf(err); coded != nil {
		h.resultBytes += e.Value.Size() // such as the value that a conflict has found
		err = cmp.Or(checkResults(h.resultBytes), err)
	}
	return err
}

func checkResults(bytes int) error {
	if bytes > ResultsBytesMax {
		return Errorf(CodeTooLarge, "the results of a transaction have more than %d bytes in total", ResultsBytesMax)
	}
	return nil
}

// descend begins a nested call that code has made, which ascend ends.
func (h *Handle) descend(name string, depthMax int) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case h.service == nil:
		return Errorf(CodeInvalid, "a command cannot run %.64q in a transaction without a service", name)
	case h.depth >= depthMax:
		return Errorf(CodeInvalid, "a command cannot run %.64q: calls nest at most %d deep", name, depthMax)
	}
	h.depth++
	return nil
}

func (h *Handle) ascend() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.depth--
}
