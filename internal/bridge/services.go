package bridge

import (
	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/core"
)

// Watches returns the operations of a service that publish tables.
func Watches(s *quorate.Service) (watches []quorate.Operation) {
	for _, op := range Service(s).Watches() {
		watches = append(watches, quorate.Operation(op))
	}
	return watches
}

// Triggers returns a call for each trigger of a service.
func Triggers(s *quorate.Service) (calls []quorate.Call) {
	for _, op := range Service(s).Triggers() {
		calls = append(calls, LocalCall(op))
	}
	return calls
}

// Extend returns a part that adds a value to ServiceInfo.Extensions.
func Extend(e core.Extension) quorate.Part { return asPart(&e) }

// Upkeep returns an operation that is marked as upkeep: see core.Operation.MarkUpkeep.
func Upkeep(op quorate.Operation) quorate.Operation {
	Operation(&op).MarkUpkeep()
	return op
}

// UpkeepTrigger is quorate.Trigger for upkeep.
func UpkeepTrigger(name string, fn func(*quorate.Tx) error) quorate.Part {
	run := func(h *core.Handle) (quorate.Value, error) { return quorate.Value{}, fn(h.Tx().(*quorate.Tx)) }
	return asPart(&core.Trigger{Name: name, Run: run, Upkeep: true})
}

// OperationIn returns the operation with a name in a database.
func OperationIn(s *quorate.Service, name string, database int) (*quorate.Operation, bool) {
	call := quorate.Call{Name: name}
	Raw(&call).Database = database
	return Lookup(s, &call)
}

// Extensions returns the values of one type that Extend has added to a service, in the order of Define. The service may be nil.
func Extensions[T any](s *quorate.Service) (all []T) {
	for _, value := range Service(s).Info().Extensions {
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
