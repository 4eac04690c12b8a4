package quorate

import (
	"context"
	"reflect"

	"github.com/quorate/quorate/internal/base/session"
	"github.com/quorate/quorate/internal/engine"
)

// Call is the part of a quorate.Call that users do not see.
type coreCall struct {
	// Op is the operation, if it has been looked up.
	Op  *coreOperation
	Raw engine.Raw
}

// CallPart is embedded in a quorate.Call. It has no exported field or method, so only CallOf reaches what it holds.
type coreCallPart struct{ call coreCall }

func (p *coreCallPart) inner() *coreCall { return &p.call }

// CallOf returns the inner part of a *quorate.Call, to read or change it. It compiles to the address of a field.
func coreCallOf(public interface{ inner() *coreCall }) *coreCall { return public.inner() }

// Executor is a quorate.Executor.
type coreExecutor interface {
	Service() *coreService
	// Run executes a call of its Op for the caller in a context, and sets what result points to.
	Run(ctx context.Context, call coreCall, result any) error
}

// Encode returns the arguments of a command or query of the operation's type.
func (o *coreOperation) Encode(operation reflect.Value) ([][]byte, error) {
	list, err := o.encode(operation)
	return list, coreArgsError(err)
}

// Database returns the database in which the operation runs.
func (o *coreOperation) Database() int { return o.database }

// Decode returns the command or query of a call with a name, or nil: see quorate.Call.Args. For TXN it is a []TxnCall.
func (c *coreCall) Decode(name string) (operation any) {
	if c.Op == nil || c.Op.decode == nil || c.Raw.Guessed || c.Op.service.CheckShapes(name, c) != nil {
		return nil
	}
	operation, err := c.Op.decode(c.Raw.Args)
	if err != nil {
		return nil
	}
	return operation
}

// Unknown returns the error for an operation that the service lacks.
func (s *coreService) Unknown(name string) error {
	return coreErrorf(coreCodeUnknownOperation, "service %s has no operation %.64q", s.name, name)
}

// Lookup finds the operation of a call, or returns nil. A call from quorate.NewCall gets the name of its operation.
func (s *coreService) Lookup(name *string, call *coreCall) *coreOperation {
	if op := call.Op; op != nil && op.service == s && op.name == *name && op.database == call.Raw.Database {
		return op
	}
	s.ResolveLegacy(name, call)
	return s.named(*name, call.Raw.Database)
}

// Check returns the operation of a call with a name, an id and a caller, or why the call cannot be executed.
// Like Lookup, it may set the Op of the call.
func (s *coreService) Check(name, id, caller string, call *coreCall) (*coreOperation, error) {
	if call.Raw.Refusal != nil {
		return nil, call.Raw.Refusal
	}
	op := s.Lookup(&name, call)
	switch wait := call.Raw.Wait; {
	case op == nil:
		return nil, s.Unknown(engine.QualifiedName(name, call.Raw.Database))
	case len(id) > coreCallIDBytesMax:
		return nil, coreErrorf(coreCodeInvalid, "a call id of %d bytes is over the limit of %d", len(id), coreCallIDBytesMax)
	case len(caller) > engine.CallerBytesMax:
		return nil, coreErrorf(coreCodeInvalid, "a caller of %d bytes is over the limit of %d", len(caller), engine.CallerBytesMax)
	case call.Raw.AckedBelow != 0 && !mayAcknowledge(id, call.Raw.AckedBelow):
		return nil, coreErrorf(coreCodeInvalid, "call id %.64q cannot acknowledge the calls of its session below %d", id, call.Raw.AckedBelow)
	case wait != nil && wait.Max > coreWaitMax:
		return nil, coreErrorf(coreCodeInvalid, "a wait of %v is over the limit of %v: use a shorter wait and call again when it ends", wait.Max, coreWaitMax)
	case call.Raw.Checked && op == call.Op:
		return op, nil
	}
	if err := s.CheckShapes(name, call); err != nil {
		return nil, err
	}
	if err := coreCheckSize(call.Raw.ArgsBytes(), s.SizeLimit(), engine.SizeAdviceFor(s.SizeLimit())); err != nil {
		return op, err
	}
	return op, op.checkArgs(call.Raw.Args)
}

// mayAcknowledge reports whether a call id belongs to a session, and comes after all calls of that session below a number.
func mayAcknowledge(id string, below uint64) bool {
	_, number, ok := session.ParseID(id)
	return ok && below <= number
}

// IsUpkeep reports whether the operation with a name is marked as upkeep: the given operation, or else that of the
// service. Both may be nil, and the service of a client may lack the operation.
func (s *coreService) IsUpkeep(name string, op *coreOperation) bool {
	if s != nil && (op == nil || op.name != name) {
		op = s.byName[name]
	}
	return op != nil && op.name == name && op.upkeep
}
