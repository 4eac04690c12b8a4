package bridge

import (
	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/internal/types/shape"
)

// Describe returns the description of a service. For a nil service, it is empty.
func Describe(s *quorate.Service) *core.ServiceInfo { return (*core.Service)(s).Info() }

// Info returns the description of an operation. It may be changed until the operation is listed in a service.
func Info(op *quorate.Operation) *core.OperationInfo { return (*core.Operation)(op).Info() }

// Watches returns the operations of a service that publish tables.
func Watches(s *quorate.Service) (watches []quorate.Operation) {
	for _, op := range (*core.Service)(s).Watches() {
		watches = append(watches, quorate.Operation(op))
	}
	return watches
}

// Triggers returns a call for each trigger of a service.
func Triggers(s *quorate.Service) (calls []quorate.Call) {
	for _, op := range (*core.Service)(s).Triggers() {
		calls = append(calls, LocalCall(op))
	}
	return calls
}

// Extend returns a part that adds a value to ServiceInfo.Extensions.
func Extend(e core.Extension) quorate.Part { return asPart(&e) }

// asPart converts a part.
func asPart(part core.Part) quorate.Part { return core.Hooks.NewPart(part).(quorate.Part) }

// Upkeep returns an operation that is marked as upkeep: see core.Operation.MarkUpkeep.
func Upkeep(op quorate.Operation) quorate.Operation {
	(*core.Operation)(&op).MarkUpkeep()
	return op
}

// UpkeepTrigger is quorate.Trigger for upkeep.
func UpkeepTrigger(name string, fn func(*quorate.Tx) error) quorate.Part {
	run := func(h *core.Handle) (quorate.Value, error) { return quorate.Value{}, fn(h.Tx().(*quorate.Tx)) }
	return asPart(&core.Trigger{Name: name, Run: run, Upkeep: true})
}

// Schema returns the shapes that a service declares.
func Schema(s *quorate.Service) *shape.Schema {
	if s == nil {
		return new(shape.Schema)
	}
	return core.SchemaOf((*core.Service)(s))
}

// Shapes returns the shapes of the calls of a service, which may be nil.
func Shapes(s *quorate.Service) *shape.Calls { return (*core.Service)(s).CallShapes() }

// Signature returns the arguments and the result of an operation.
func Signature(op *quorate.Operation) *args.Signature { return &Info(op).Signature }

// OperationIn returns the operation with a name in a database.
func OperationIn(s *quorate.Service, name string, database int) (*quorate.Operation, bool) {
	call := quorate.Call{Name: name}
	Raw(&call).Database = database
	return Lookup(s, &call)
}

// Extensions returns the values of one type that Extend has added to a service, in the order of Define. The service may be nil.
func Extensions[T any](s *quorate.Service) (all []T) {
	for _, value := range Describe(s).Extensions {
		if typed, ok := value.(T); ok {
			all = append(all, typed)
		}
	}
	return all
}

// WithSizeLimit returns a service whose size limit is at least so many bytes, which must not exceed quorate.SizeLimitMax.
func WithSizeLimit(s *quorate.Service, bytes int) *quorate.Service {
	if bytes <= s.SizeLimit() {
		return s
	}
	return quorate.Define(s.Name(), s, quorate.SizeLimit(bytes))
}

// Scaled returns a limit that is right for the default size limit, in proportion to the size limit of a service.
func Scaled(s *quorate.Service, bytes int) int {
	return int(int64(bytes) * int64(s.SizeLimit()) / quorate.ArgsBytesMax)
}
