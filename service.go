package quorate

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/quorate/quorate/internal/base/session"
	"github.com/quorate/quorate/internal/engine"
	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/internal/types/index"
)

// Service is a set of tables and operations. It is immutable.
type Service struct {
	name       string
	operations []Operation // the commands and queries, of which TXN is the last; then the watches
	callable   int         // number of commands and queries
	byName     map[string]*Operation
	byType     map[reflect.Type]*Operation
	tables     map[string]*tableInfo
	indexes    map[string]*indexInfo
	triggers   map[string]*trigger
	extensions []*extension
	info       engine.ServiceInfo
	sizeLimit  int // 0 for the default
	// inDatabases returns the operations of the databases other than 0.
	inDatabases func() map[operationKey]*Operation
	// retired has the tables that are moved or dropped, by name. chains has them too, with their targets and the
	// tables from Migrate.
	retired  map[string]*route
	chains map[string]*chain
	// migrates is true if there is a chain, and dropsRows if a table has tableInfo.dropsRows.
	migrates, dropsRows bool
	// referrers has the tables whose keys or rows can contain a RowRef.
	referrers []*tableInfo
}

// Part is a Table, Counters, an Index, an Operation, a *Service, or the result of SizeLimit, Trigger, OnRestore, Move, Rename or Drop.
type Part interface {
	// addTo adds the part to a service that is being defined.
	addTo(s *Service) error
}

// Define returns a service with the given parts. A *Service contributes all of its own parts, so
// services of several packages can be combined. Define panics if two parts have the same name or a
// type is not supported; the message says what to write instead.
//
// A service that lists any table must list every table that it uses. A service that lists no tables
// may use any table.
func Define(name string, parts ...Part) *Service {
	s := &Service{
		name: name, byName: make(map[string]*Operation), byType: make(map[reflect.Type]*Operation), tables: make(map[string]*tableInfo),
		indexes: make(map[string]*indexInfo), retired: make(map[string]*route), chains: make(map[string]*chain),
		triggers: make(map[string]*trigger),
	}
	s.info.Shapes = sync.OnceValue(s.describeCalls)
	s.inDatabases = sync.OnceValue(s.copyForDatabases)
	if err := s.define(parts); err != nil {
		panic(fmt.Sprintf("quorate: define service %q: %v", name, err))
	}
	return s
}

func (s *Service) define(parts []Part) error {
	if s.name == "" {
		return errors.New("a service needs a name")
	}
	for _, part := range parts {
		if err := part.addTo(s); err != nil {
			return err
		}
	}
	if err := s.extendOperations(); err != nil {
		return err
	}
	if err := txnOperation(s).addTo(s); err != nil {
		return err
	}
	if err := s.joinChains(); err != nil {
		return err
	}
	isWatch := func(op Operation) bool { return op.watch != nil }
	watches := slices.DeleteFunc(slices.Clone(s.operations), func(op Operation) bool { return !isWatch(op) })
	s.operations = slices.DeleteFunc(s.operations, isWatch)
	s.callable, s.operations = len(s.operations), append(s.operations, watches...)
	for _, table := range s.tables {
		if err := table.checkIndexesListed(s); err != nil {
			return err
		}
	}
	for i := range s.operations {
		op := &s.operations[i]
		op.service = s
		s.info.OwnResults = s.info.OwnResults || op.info.Signature.OwnResult != nil
		s.byName[op.name], s.byType[op.kind] = op, op
	}
	for _, name := range slices.Sorted(maps.Keys(s.indexes)) {
		s.info.Indexes = append(s.info.Indexes, index.ID{Table: s.indexes[name].Table, Name: name})
	}
	s.findDatabases()
	s.findReferrers()
	return nil
}

// noService describes a nil service.
var noService engine.ServiceInfo

// describe implements the hook Describe.
func (s *Service) describe() *engine.ServiceInfo {
	if s == nil {
		return &noService
	}
	return &s.info
}

// watches returns the operations that publish tables.
func (s *Service) watches() []Operation { return s.operations[s.callable:] }

// addTo adds all parts of a service except TXN, which each service has for itself. A part that both
// services have, such as that of a third package that they use, is added once.
func (s *Service) addTo(outer *Service) error {
	outer.sizeLimit = max(outer.sizeLimit, s.sizeLimit)
	for _, info := range s.indexes {
		if err := info.addTo(outer); err != nil {
			return err
		}
	}
	for _, info := range s.tables {
		if err := info.addTo(outer); err != nil {
			return err
		}
	}
	for _, m := range s.retired {
		if err := m.addTo(outer); err != nil {
			return err
		}
	}
	for _, t := range s.triggers {
		if err := t.addTo(outer); err != nil {
			return err
		}
	}
	for _, e := range s.extensions {
		if err := e.addTo(outer); err != nil {
			return err
		}
	}
	for i := range s.operations {
		if op := &s.operations[i]; op.name != args.TxnName {
			if err := op.addTo(outer); err != nil {
				return err
			}
		}
	}
	return nil
}

func (o Operation) addTo(s *Service) error {
	if err := o.validate(); err != nil {
		return err
	}
	if o.watch != nil {
		if err := o.watch.table.addTo(s); err != nil {
			return err
		}
	}
	if slices.ContainsFunc(s.operations, o.yieldsTo) {
		return nil
	}
	s.operations = slices.DeleteFunc(s.operations, func(other Operation) bool { return other.yieldsTo(o) })
	for i := range s.operations {
		other := &s.operations[i]
		switch same := other.kind == o.kind && other.info.WatchedTable == o.info.WatchedTable; {
		case same && other.name == o.name && (o.service != nil || other.service != nil):
			return nil // one of them is from another service
		case same && other.name == o.name:
			return fmt.Errorf("operation %s is listed twice: remove one", o.name)
		case other.name == o.name:
			return fmt.Errorf("two operations are called %s: %s and %s; rename one", o.name, other.kind, o.kind)
		case same && o.watch != nil:
			return fmt.Errorf("table %s is published as %s and as %s: remove one", o.info.WatchedTable, other.name, o.name)
		case same:
			return fmt.Errorf("%s is operation %s and operation %s: define a separate type for one of them", o.kind, other.name, o.name)
		}
	}
	if o.name == args.TxnName { // it is the last, and can run all others
		o.info.UserCode = s.userCode()
	}
	s.operations = append(s.operations, o)
	return nil
}

// yieldsTo reports whether another operation replaces this one. A command line does not tell dashes from underscores.
func (o Operation) yieldsTo(other Operation) bool {
	return o.info.Yields && !other.info.Yields && o.name == strings.ReplaceAll(other.name, "-", "_")
}

// Name returns the name of the service.
func (s *Service) Name() string { return s.name }

// Operations returns the commands and queries in the order of Define, followed by TXN, which every service
// has and which runs several calls as one transaction. The slice must not be modified.
func (s *Service) Operations() []Operation { return s.operations[:s.callable:s.callable] }

// Call returns the call of a command or query, for Executor.Execute. It does not return an error for an
// invalid command with the option Once, because that may be a retry of a command that was already
// applied; the error is reported in the reply instead.
func (s *Service) Call(operation any, options ...Option) (Call, error) {
	value, err := structValue(operation)
	if err != nil {
		return Call{}, err
	}
	op, ok := s.byType[value.Type()]
	if !ok && value.Type() == txnType {
		return s.txnCall(value.Interface().(Txn), options)
	}
	if !ok {
		return refuseType(value, options, Errorf(CodeUnknownOperation, "service %s has no operation of type %T: add quorate.Write[%[2]T](…) or quorate.Read[%[2]T](…) to its Define",
			s.name, operation))
	}
	args, err := op.encode(value)
	if err != nil {
		return refuseGuessed(op, op.name, nil, options, argsError(err))
	}
	return s.newCall(op, args, options)
}

// structValue returns the struct that a command or query is, or points to.
func structValue(operation any) (reflect.Value, error) {
	value := reflect.ValueOf(operation)
	for value.Kind() == reflect.Pointer && !value.IsNil() {
		value = value.Elem()
	}
	if value.Kind() != reflect.Struct {
		return value, Errorf(CodeInvalid, "a command or query is a struct or a pointer to one, not a %T that is %[1]v", operation)
	}
	return value, nil
}

// ParseCall returns the call of an operation from its name, in upper or lower case, and a JSON object with
// its arguments. Use it to build your own APIs. It returns the same errors as Call.
func (s *Service) ParseCall(name string, args []byte, options ...Option) (Call, error) {
	op := s.qualified(strings.ToUpper(name))
	if op == nil || op.watch != nil {
		return refuseJSON(op, name, args, options, s.unknown(name))
	}
	list, err := op.info.Signature.FromJSON(op.name, args)
	if err != nil {
		return refuseJSON(op, name, args, options, argsError(err))
	}
	return s.newCall(op, list, options)
}

// newCall checks and returns a call of an operation.
func (s *Service) newCall(op *Operation, args [][]byte, options []Option) (Call, error) {
	call := Call{Name: op.name, op: op}
	call.raw.Args, call.raw.Once, call.raw.Database = args, true, op.database
	if len(options) > 0 {
		changed := call // options make it escape, and most calls have none
		for _, option := range options {
			option(&changed)
		}
		call = changed
	}
	if _, err := s.check(call); err != nil {
		return refuse(call, err)
	}
	call.raw.Checked = true
	return call, nil
}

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
