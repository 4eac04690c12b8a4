package core

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/internal/types/index"
	"github.com/quorate/quorate/internal/types/shape"
)

// Service is a quorate.Service. It is immutable after Define.
type Service struct {
	name       string
	operations []Operation // the commands and queries, of which TXN is the last; then the watches
	callable   int         // number of commands and queries
	byName     map[string]*Operation
	byType     map[reflect.Type]*Operation
	tables     map[string]*Table
	indexes    map[string]*Index
	backfills  map[string]*Backfill
	triggers   map[string]*Trigger
	checks     map[string]*Check
	extensions []*Extension
	included   []*Service // the services among its parts, for the errors of Define
	info       ServiceInfo
	sizeLimit  int    // 0 for the default
	version    string // as its own ProgramVersion states it
	// shapes returns the shapes of its calls. It is nil in the zero service.
	shapes func() *shape.Calls
	// inDatabases returns the operations of the databases other than 0.
	inDatabases func() map[operationKey]*Operation
	// retired has the tables that are moved or dropped, by name. chains has them too, with their targets and the
	// tables from Migrate.
	retired map[string]*route
	chains  map[string]*chain
	// migrates is true if there is a chain, and dropsRows if a table has Table.dropsRows.
	migrates, dropsRows bool
	// removedFields has what quorate.RemovedField declares.
	removedFields []RemovedField
	// referrers has the tables whose keys or rows can contain a RowRef.
	referrers []*Table
	// attachments is nil unless the service includes package lease.
	attachments *Attachments
	// published has the result of quorate.Service.Operations, whose type this package cannot name.
	published any
}

// ServiceInfo is the inner part of a service. It must not be modified after Define.
type ServiceInfo struct {
	// Indexes and Backfills are sorted by name.
	Indexes, Backfills []index.ID
	// Extensions has the value of each Extension, in the order of Define.
	Extensions []any
	// Databases is true if the service has the tables of all databases.
	Databases bool
	// OwnResults is true if args.Signature.NeedsType holds for an operation.
	OwnResults bool
	// hiding is the union of Operation.hiding.
	hiding Hiding
}

// Part is what a quorate.Part adds to a service.
type Part interface {
	// addTo adds the part to a service that is being defined.
	addTo(s *Service) error
}

// Define returns a service with some parts, and keeps what publish makes of its commands and queries. It panics if the parts do
// not fit together.
func Define(name string, parts []Part, publish func([]Operation) any) *Service {
	s := newService(name)
	if err := s.define(parts); err != nil {
		panic(fmt.Sprintf("quorate: define service %q: %v", name, err))
	}
	s.published = publish(s.Operations())
	s.recordSizeLimit()
	return s
}

func newService(name string) *Service {
	s := &Service{
		name: name, byName: make(map[string]*Operation), byType: make(map[reflect.Type]*Operation), tables: make(map[string]*Table),
		indexes: make(map[string]*Index), retired: make(map[string]*route), chains: make(map[string]*chain),
		backfills: make(map[string]*Backfill), triggers: make(map[string]*Trigger), checks: make(map[string]*Check),
	}
	s.shapes = sync.OnceValue(s.describeCalls)
	s.inDatabases = sync.OnceValue(s.copyForDatabases)
	return s
}

func (s *Service) define(parts []Part) error {
	if s.name == "" {
		return errors.New("a service needs a name")
	}
	if err := s.add(parts); err != nil {
		return err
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
		if err := cmp.Or(table.checkRulesListed(s), table.checkIndexesListed(s), table.checkDefaults()); err != nil {
			return err
		}
	}
	if err := cmp.Or(s.checkTypes(), s.checkRemovedFields(), s.checkRulesCarried()); err != nil {
		return err
	}
	for i := range s.operations {
		op := &s.operations[i]
		op.service = s
		s.info.hiding |= op.hiding
		s.info.OwnResults = s.info.OwnResults || op.info.Signature.NeedsType()
		s.byName[op.name], s.byType[op.kind] = op, op
	}
	for _, name := range slices.Sorted(maps.Keys(s.indexes)) {
		s.info.Indexes = append(s.info.Indexes, index.ID{Table: s.indexes[name].Table, Name: name})
	}
	for _, name := range slices.Sorted(maps.Keys(s.backfills)) {
		s.info.Backfills = append(s.info.Backfills, s.backfills[name].id)
	}
	s.findDatabases()
	s.findReferrers()
	s.findAttachments()
	return nil
}

// noService describes a nil service.
var noService ServiceInfo

// Info returns what other packages know of the service, which may be nil.
func (s *Service) Info() *ServiceInfo {
	if s == nil {
		return &noService
	}
	return &s.info
}

// Name returns the name of the service.
func (s *Service) Name() string { return s.name }

// Operations returns the commands and queries, of which TXN is the last.
func (s *Service) Operations() []Operation { return s.operations[:s.callable] }

// Published returns what Define has kept for package quorate.
func (s *Service) Published() any { return s.published }

// OperationOfType returns the operation whose arguments are a struct, or nil.
func (s *Service) OperationOfType(t reflect.Type) *Operation { return s.byType[t] }

// Watches returns the operations that publish tables.
func (s *Service) Watches() []Operation { return s.operations[s.callable:] }

// addTo adds all parts of a service except TXN, which each service has for itself. A part that both
// services have, such as that of a third package that they use, is added once.
func (s *Service) addTo(outer *Service) error {
	outer.included = append(outer.included, s)
	outer.sizeLimit = max(outer.sizeLimit, s.sizeLimit)
	var parts []Part
	for _, x := range s.indexes {
		parts = append(parts, x)
	}
	for _, t := range s.tables {
		parts = append(parts, t)
	}
	for _, m := range s.retired {
		parts = append(parts, m)
	}
	for _, b := range s.backfills {
		parts = append(parts, b)
	}
	for _, t := range s.triggers {
		parts = append(parts, t)
	}
	for _, c := range s.checks {
		parts = append(parts, c)
	}
	for _, f := range s.removedFields {
		parts = append(parts, f)
	}
	for _, e := range s.extensions {
		parts = append(parts, e)
	}
	for _, op := range s.operations {
		if op.name != args.TxnName {
			parts = append(parts, op)
		}
	}
	return outer.add(parts)
}

func (s *Service) add(parts []Part) error {
	for _, part := range parts {
		if err := part.addTo(s); err != nil {
			return err
		}
	}
	return nil
}

// owners ends the error for two parts with one name. It says to which services they belong, because a user may not
// know the parts of a service that Define lists. named returns the part with that name in a service.
func (s *Service) owners(first, second any, named func(in *Service) any) string {
	ownerOf := func(part any) *Service {
		for _, in := range s.included {
			if named(in) == part {
				return in
			}
		}
		return s
	}
	a, b := ownerOf(first), ownerOf(second)
	if a == b {
		return ""
	}
	return fmt.Sprintf(" (one belongs to service %q, and the other to service %q)", a.name, b.name)
}

// kindOf returns the type of the operation with a name, or nil.
func (s *Service) kindOf(name string) any {
	if op := s.byName[name]; op != nil {
		return op.kind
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
			return fmt.Errorf("two operations are called %s: %s and %s; rename one%s", o.name, other.kind, o.kind,
				s.owners(other.kind, o.kind, func(in *Service) any { return in.kindOf(o.name) }))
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

// userCode returns where any operation of the service runs code of the user.
func (s *Service) userCode() (code UserCode) {
	for i := range s.operations {
		code |= s.operations[i].info.UserCode
	}
	return code
}
