package core

import (
	"cmp"

	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/values"
)

// callDepthMax bounds how deep Tx.Call and Txn.Apply nest.
const callDepthMax = 4

// Call runs a call inside a transaction. If it fails, only its own writes are undone.
func (h *Handle) Call(call args.Call) (_ values.Value, err error) {
	err = errEnded() // also if the call is abandoned
	defer h.leave()
	if !h.enter() {
		return values.Value{}, err
	}
	return h.runNested(call)
}

func (h *Handle) runNested(call args.Call) (values.Value, error) {
	nested := callInTxn(call)
	op, err := h.service.Check(nested.Name, "", "", &nested.Call)
	if err != nil {
		return values.Value{}, err
	}
	h.squash()
	restore := func() {}
	if op.writes {
		restore = h.writable.Savepoint()
	}
	inner := h.openNested(op.name)
	value, err := op.Run(inner, call.Args)
	inner.mu.Lock()
	defer inner.mu.Unlock()
	h.at.Database, h.at.ReadCaller, h.at.Scanned = inner.at.Database, inner.at.ReadCaller, inner.at.Scanned
	h.lastTable, h.rand = inner.lastTable, inner.rand
	if err == nil {
		inner.resultBytes += value.Size()
		err = inner.checkResults()
	}
	if err != nil {
		// Its writes, and an error that ended it, do not count for the transaction.
		restore()
		if e, coded := Hooks.ErrorOf(err); coded != nil {
			h.resultBytes += e.Value.Size() // such as the value that a conflict has found
			err = cmp.Or(h.checkResults(), err)
		}
		return values.Value{}, err
	}
	h.at.NextExpiry, h.writtenBytes, h.resultBytes = inner.at.NextExpiry, inner.writtenBytes, inner.resultBytes
	return value, nil
}

// openNested returns the handle of a call inside the transaction.
func (h *Handle) openNested(operation string) *Handle {
	outer, inner := Hooks.NewTx()
	inner.OpenTx(outer, h, h.service, h.writable, &h.at)
	inner.at.Operation = operation
	inner.err, inner.legacyReplay, inner.depth, inner.rand = h.err, h.legacyReplay, h.depth, h.rand
	inner.resultBytes, inner.writtenBytes, inner.squasher.at = h.resultBytes, h.writtenBytes, h.writtenBytes
	return inner
}

// reportHandled tells the guard of the error of a nested call that does not fail the transaction. err may be nil.
func (h *Handle) reportHandled(operation string, err error) {
	if err != nil && h.at.Guard != nil {
		info := h.at.CallInfo()
		info.Operation = operation
		h.at.Guard.Failed(info, err)
	}
}

// checkResults refuses results of a TXN that are too large together.
func (h *Handle) checkResults() error {
	if h.resultBytes > ResultsBytesMax {
		return Errorf(CodeTooLarge, "the results of a transaction have more than %d bytes in total", ResultsBytesMax)
	}
	return nil
}

// descend begins a nested call, which ascend ends.
func (h *Handle) descend(name string) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case h.service == nil:
		return Errorf(CodeInvalid, "a command cannot run %.64q in a transaction without a service", name)
	case h.depth == callDepthMax:
		return Errorf(CodeInvalid, "a command cannot run %.64q: calls nest at most %d deep", name, callDepthMax)
	}
	h.depth++
	return nil
}

func (h *Handle) ascend() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.depth--
}
