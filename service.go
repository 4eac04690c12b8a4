package quorate

import "github.com/quorate/quorate/internal/core"

// Service is a set of tables and operations. It is opaque and immutable.
type Service core.Service

func (s *Service) core() *core.Service { return (*core.Service)(s) }
func (s *Service) corePart() core.Part { return s.core() }

// Part is a Table, Counters, an Index, a Backfill, an Operation, a *Service, or the result of SizeLimit, ProgramVersion, Check,
// Schedule, Trigger, OnRestore, Move, Rename, Drop or RemovedField. So is an Outbox of package outbox.
type Part interface{ corePart() core.Part }

// part is a Part that has no other methods.
type part struct{ impl core.Part }

func (p part) corePart() core.Part { return p.impl }

// Define returns a service with the given parts. A *Service contributes all of its own parts, so
// services of several packages can be combined. Define panics if two parts have the same name or a
// type is not supported; the message says what to write instead.
//
// A service that lists any table must list every table that it uses. A service that lists no tables
// may use any table. An index belongs to its table: each service that lists the table must list all of the indexes that were
// created for that Table value. For a release with fewer indexes, as in a test of an upgrade, call NewTable again with the same name.
//
// If a service lists no tables, a node checks the types of only those tables that are declared when it starts, under a name
// that is unique in the process. Imported rows of unlisted tables get the shapes of the first release that leads the cluster.
func Define(name string, parts ...Part) *Service {
	untyped := make([]core.Part, len(parts))
	for i, p := range parts {
		untyped[i] = p.corePart()
	}
	return (*Service)(core.Define(name, untyped, func(operations []core.Operation) any {
		public := make([]Operation, len(operations))
		for i, op := range operations {
			public[i] = Operation(op)
		}
		return public
	}))
}

// Name returns the name of the service.
func (s *Service) Name() string { return s.core().Name() }

// ProgramVersion returns a part of a service that states the version of the program, in place of the version that the go command
// takes from version control. The status shows it for each member, and so do backups, metrics and the command version.
//
//	var version string // go build -ldflags "-X main.version=v1.4.0"
//
//	func main() { cli.Main(quorate.Define("shop", shop.Service, quorate.ProgramVersion(version))) }
//
// A version has at most 64 printable ASCII characters. An empty version has no effect. The version of a service replaces the
// versions of the services that it includes.
func ProgramVersion(version string) Part { return part{core.ProgramVersion(version)} }

// ProgramVersion returns the version that a part states, or else the version of the main module. It is empty if neither is known.
func (s *Service) ProgramVersion() string { return s.core().ProgramVersion() }

// Operations returns the commands and queries in the order of Define, followed by TXN, which every service
// has and which runs several calls as one transaction. The slice must not be modified.
func (s *Service) Operations() []Operation {
	operations, _ := s.core().Published().([]Operation)
	return operations
}
