package core

import (
	"context"
	"reflect"

	"github.com/quorate/quorate/internal/base/session"
	"github.com/quorate/quorate/internal/types/args"
)

// Call is the part of a quorate.Call that users do not see.
type Call struct {
	// Op is the operation, if it has been looked up.
	Op  *Operation
	Raw Raw
}

// CallPart is embedded in a quorate.Call. It has no exported field or method, so only CallOf reaches what it holds.
type CallPart struct{ call Call }

func (p *CallPart) inner() *Call { return &p.call }

// CallOf returns the inner part of a *quorate.Call, to read or change it. It compiles to the address of a field.
func CallOf(public interface{ inner() *Call }) *Call { return public.inner() }

// Executor is a quorate.Executor.
type Executor interface {
	Service() *Service
	// Run executes a call of its Op for the caller in a context, and sets what result points to.
	Run(ctx context.Context, call Call, result any) error
}

// StructValue returns the struct that a command or query is, or points to.
func StructValue(operation any) (reflect.Value, error) {
	value := reflect.ValueOf(operation)
	for value.Kind() == reflect.Pointer && !value.IsNil() {
		value = value.Elem()
	}
	if value.Kind() != reflect.Struct {
		return value, Errorf(CodeInvalid, "a command or query is a struct or a pointer to one, not a %T that is %[1]v", operation)
	}
	return value, nil
}

// Encode returns the arguments of a command or query of the operation's type.
func (o *Operation) Encode(operation reflect.Value) ([][]byte, error) {
	list, err := o.encode(operation)
	return list, ArgsError(err)
}

// Database returns the database in which the operation runs.
func (o *Operation) Database() int { return o.database }

// Decode returns the command or query of a call with a name, or nil: see quorate.Call.Args. For TXN it is a []TxnCall.
func (c *Call) Decode(name string) (operation any) {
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
func (s *Service) Unknown(name string) error {
	return Errorf(CodeUnknownOperation, "service %s"+NoOperationText+"%.64q", s.name, name)
}

// Lookup finds the operation of a call, or returns nil.
func (s *Service) Lookup(name string, call *Call) *Operation {
	if op := call.Op; op != nil && op.service == s && op.name == name && op.database == call.Raw.Database {
		return op
	}
	return s.named(name, call.Raw.Database)
}

// Check returns the operation of a call with a name, an id and a caller, or why the call cannot be executed.
func (s *Service) Check(name, id, caller string, call *Call) (*Operation, error) {
	op, decoded, err := s.CheckAndDecode(name, id, caller, call)
	decoded.Drop()
	return op, err
}

// CheckAndDecode is Check for a call that this process may run. It also returns the arguments if it has decoded them, and if they
// are worth keeping: see Raw.Decoded.
func (s *Service) CheckAndDecode(name, id, caller string, call *Call) (*Operation, *args.Decoded, error) {
	op, err := s.checkSettings(name, id, caller, call)
	if err != nil || call.Raw.Checked && op == call.Op {
		return op, nil, err
	}
	if err := s.CheckShapes(name, call); err != nil {
		return nil, nil, err
	}
	if err := s.checkCallSize(call); err != nil {
		return op, nil, err
	}
	if err := s.refuseHiddenArgs(name, call); err != nil {
		return op, nil, err
	}
	decoded, err := op.checkArgs(call.Raw.Args)
	return op, decoded, err
}

// CheckNew is Check for a call whose arguments its own operation has just encoded. It marks a valid call as checked. It decodes the
// arguments only if that may find a fault, because a client never runs them.
func (s *Service) CheckNew(name, id, caller string, call *Call) error {
	op, err := s.checkSettings(name, id, caller, call)
	if err == nil {
		err = s.checkCallSize(call)
	}
	if err == nil && (op.binder == nil || !op.binder.SurelyPasses(call.Raw.Args)) {
		call.Raw.Decoded, err = op.checkArgs(call.Raw.Args)
	}
	call.Raw.Checked = err == nil
	return err
}

// checkSettings is Check without regard to the arguments.
func (s *Service) checkSettings(name, id, caller string, call *Call) (*Operation, error) {
	if call.Raw.Refusal != nil {
		return nil, call.Raw.Refusal
	}
	op := s.Lookup(name, call)
	switch wait := call.Raw.Wait; {
	case op == nil:
		return nil, s.Unknown(QualifiedName(name, call.Raw.Database))
	case len(id) > CallIDBytesMax:
		return nil, IDError(id)
	case len(caller) > CallerBytesMax:
		return nil, Errorf(CodeInvalid, "a caller of %d bytes is over the limit of %d", len(caller), CallerBytesMax)
	case call.Raw.AckedBelow != 0 && !mayAcknowledge(id, call.Raw.AckedBelow):
		return nil, Errorf(CodeInvalid, "call id %.64q cannot acknowledge the calls of its session below %d", id, call.Raw.AckedBelow)
	case wait != nil && wait.Max > WaitMax:
		return nil, Errorf(CodeInvalid, "a wait of %v is over the limit of %v: use a shorter wait and call again when it ends", wait.Max, WaitMax)
	}
	return op, nil
}

func (s *Service) checkCallSize(call *Call) error {
	return CheckSize(call.Raw.ArgsBytes(), s.SizeLimit(), SizeAdviceFor(s.SizeLimit()))
}

// mayAcknowledge reports whether a call id belongs to a client session, and comes after all its calls below a number.
func mayAcknowledge(id string, below uint64) bool {
	_, number, ok := session.ParseID(id)
	return ok && below <= number
}

// IsUpkeep reports whether the operation with a name is marked as upkeep: the given operation, or else that of the
// service. Both may be nil, and the service of a client may lack the operation.
func (s *Service) IsUpkeep(name string, op *Operation) bool {
	if s != nil && (op == nil || op.name != name) {
		op = s.byName[name]
	}
	return op != nil && op.name == name && op.upkeep
}
