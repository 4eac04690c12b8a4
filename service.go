package quorate

import (
	"fmt"
	"reflect"
	"sync"

	"github.com/quorate/quorate/internal/engine"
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
	retired map[string]*route
	chains  map[string]*chain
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

// Name returns the name of the service.
func (s *Service) Name() string { return s.name }

// Operations returns the commands and queries in the order of Define, followed by TXN, which every service
// has and which runs several calls as one transaction. The slice must not be modified.
func (s *Service) Operations() []Operation { return s.operations[:s.callable:s.callable] }
