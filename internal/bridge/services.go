package bridge

import (
	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/internal/types/shape"
)

// Functions that engine.ServiceHooks describes.
var (
	Describe     = hooks.Services.Describe
	Info         = hooks.Services.Info
	HiddenFields = hooks.Services.HiddenFields
	Watches      = hooks.Services.Watches
	Triggers     = hooks.Services.Triggers
	RestoreCalls = hooks.Services.RestoreCalls
	HasTable     = hooks.Services.HasTable
	TableOf      = hooks.Services.TableOf
	ListedTable  = hooks.Services.ListedTable
	Extend       = hooks.Services.Extend
	Upkeep       = hooks.Services.Upkeep
)

// Schema returns the shapes that a service declares.
func Schema(s *quorate.Service) *shape.Schema {
	if s == nil {
		return new(shape.Schema)
	}
	return hooks.Services.Schema(s)
}

// Shapes returns the shapes of the calls of a service, which may be nil.
func Shapes(s *quorate.Service) *shape.Calls { return Describe(s).CallShapes() }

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
