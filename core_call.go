package quorate

import (
	"github.com/quorate/quorate/internal/base/session"
	"github.com/quorate/quorate/internal/engine"
)

func (s *Service) unknown(name string) error {
	return Errorf(CodeUnknownOperation, "service %s has no operation %.64q", s.name, name)
}

// lookup finds the operation of a call. A call from NewCall gets the name of its operation.
func (s *Service) lookup(call *Call) (*Operation, bool) {
	if op := call.op; op != nil && op.service == s && op.name == call.Name && op.database == call.raw.Database {
		return op, true
	}
	if op := s.legacyOperation(call); op != nil {
		call.Name, call.op = op.name, op
	}
	op := s.named(call.Name, call.raw.Database)
	return op, op != nil
}

// check returns the operation of a call, or why the call cannot be executed.
func (s *Service) check(call Call) (*Operation, error) {
	if call.raw.Refusal != nil {
		return nil, call.raw.Refusal
	}
	op, ok := s.lookup(&call)
	if !ok {
		return nil, s.unknown(engine.QualifiedName(call.Name, call.raw.Database))
	}
	if len(call.ID) > CallIDBytesMax {
		return nil, Errorf(CodeInvalid, "a call id of %d bytes is over the limit of %d", len(call.ID), CallIDBytesMax)
	}
	if len(call.Caller) > engine.CallerBytesMax {
		return nil, Errorf(CodeInvalid, "a caller of %d bytes is over the limit of %d", len(call.Caller), engine.CallerBytesMax)
	}
	if err := checkAcked(&call); err != nil {
		return nil, err
	}
	if err := checkWait(&call); err != nil {
		return nil, err
	}
	if call.raw.Checked && op == call.op {
		return op, nil
	}
	if err := s.checkShapes(&call); err != nil {
		return nil, err
	}
	if err := checkSize(call.raw.ArgsBytes(), s.SizeLimit(), engine.SizeAdviceFor(s.SizeLimit())); err != nil {
		return op, err
	}
	return op, op.checkArgs(call.raw.Args)
}

// checkAcked refuses a call that acknowledges replies to calls after it in its session.
func checkAcked(call *Call) error {
	if call.raw.AckedBelow == 0 {
		return nil
	}
	if _, number, ok := session.ParseID(string(call.ID)); !ok || call.raw.AckedBelow > number {
		return Errorf(CodeInvalid, "call id %.64q cannot acknowledge the calls of its session below %d", string(call.ID), call.raw.AckedBelow)
	}
	return nil
}

// checkWait refuses a wait over the limit.
func checkWait(call *Call) error {
	if wait := call.raw.Wait; wait != nil && wait.Max > WaitMax {
		return Errorf(CodeInvalid, "a wait of %v is over the limit of %v: use a shorter wait and call again when it ends", wait.Max, WaitMax)
	}
	return nil
}

// isUpkeep implements the hook IsUpkeep. The service may be nil, or lack the operation, as that of a client may.
func (s *Service) isUpkeep(name string, call *Call) bool {
	if call != nil && call.op != nil && call.op.name == name {
		return call.op.upkeep
	}
	if s == nil {
		return false
	}
	op := s.byName[name]
	return op != nil && op.upkeep
}
