package engine

import (
	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/internal/types/index"
	"github.com/quorate/quorate/internal/types/shape"
)

// ServiceInfo is the inner part of a service. It must not be modified after Define.
type ServiceInfo struct {
	// Shapes returns the shapes of its calls. It is nil in the zero service.
	Shapes func() *shape.Calls
	// Indexes is sorted by name.
	Indexes []index.ID
	// Extensions has the value of each Extension, in the order of Define.
	Extensions []any
	// Databases is nil unless the service has the tables of all databases.
	Databases Databases
	// OwnResults is true if an operation has an args.Signature.OwnResult.
	OwnResults bool
}

// CallShapes returns the result of Shapes, or shape.Untold without a service.
func (s *ServiceInfo) CallShapes() *shape.Calls {
	if s.Shapes == nil {
		return shape.Untold
	}
	return s.Shapes()
}

// OperationInfo is the inner part of an operation.
type OperationInfo struct {
	// Signature has its arguments and its result.
	Signature args.Signature
	// UserCode is where it runs code of the user.
	UserCode UserCode
	// Container means that it needs no right of its own, because it checks the rights of the operations in it.
	Container bool
	// Yields marks an operation that was added to a released service. A program's own operation or route with its name replaces it.
	Yields bool
	// WatchedTable is the name of the table that it publishes, or "".
	WatchedTable string
}

// Extension is a value that a package adds to a service.
type Extension struct {
	// Name is unique in a service, and appears in the errors of Define.
	Name  string
	Value any
	// RunsIn is set if Value is code of the user. It names the operation of the library that runs this code.
	RunsIn string
}
