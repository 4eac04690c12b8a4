package quoratetest

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/types/shape"
	"github.com/quorate/quorate/lease"
)

// schemaVariable is the environment variable that lets CheckSchema write its file, if it is "update".
const schemaVariable = "QUORATETEST_SCHEMA"

// CheckSchema compares the tables, indexes and operations of a service with a file that you commit:
//
//	func TestSchema(t *testing.T) { quoratetest.CheckSchema(t, service, "testdata/schema.json") }
//
// It fails t for each change that would misread stored rows, leave a table behind or break a caller. The
// message names the table, the field and the declaration that makes the change legal. That includes changes
// that keep the encoding, such as int to time.Duration, an inserted constant of an enum, or another JSON name of an
// argument. It also fails for a new table or index whose key has a net.IP.
//
// Some of these changes would not stop a node: a field of the arguments or of a result that is removed, hidden or
// renamed in JSON, new marshaling methods that change their JSON type or their numeric form, and a row that loses its
// last fields. Those fields would remain stored, so no later release could reuse their positions.
// To remove a field from a result on purpose, declare quorate.RemovedField.
//
// After a legal change the file is outdated. That is a failure too, because the next change must be
// compared with the current schema. The message names each renamed or retyped field: check that it still
// means the same. This command writes a missing or outdated file:
//
//	QUORATETEST_SCHEMA=update go test -run TestSchema
//
// It never replaces a file that is damaged or that the service conflicts with. If no cluster has run
// what the file describes, restore the file of your last release, or delete it.
//
// A file of Quorate v0.3.0 is accepted, but does not tell int from time.Duration until that command has rewritten it.
func CheckSchema(t testing.TB, service *quorate.Service, path string) {
	t.Helper()
	mode := os.Getenv(schemaVariable)
	if mode != "" && mode != "update" {
		t.Errorf("%s is %q: set it to update, or unset it", schemaVariable, mode)
		return
	}
	own := schemaFile{Format: schemaFormat, Service: service.Name(), Schema: *bridge.Service(service).Schema().WithSource().WithConstants()}
	var problems []string
	if len(own.Tables) == 0 {
		problems = append(problems, "it lists no tables, so their types are unknown: list them in quorate.Define")
	}
	outdated := "does not exist"
	committed, err := readSchemaFile(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		problems = append(problems, err.Error())
	default:
		own.keepRetired(committed)
		if outdated, err = committed.compare(service, path); err != nil {
			problems = append(problems, err.Error())
		}
	}
	for _, problem := range problems {
		t.Errorf("service %s: %s", service.Name(), problem)
	}
	command := fmt.Sprintf("%s=update go test -run '%s'", schemaVariable, runPattern(t))
	lacks := "" // what a file of an earlier release cannot reveal
	if committed.Format != schemaFormat {
		lacks = lacksGoTypes // Stored(v0.3.0): that release wrote format 1
	} else if own.HasConstants() && !committed.HasConstants() {
		lacks = lacksConstants // Stored(v0.7.0): that release wrote none
	}
	switch {
	case len(problems) > 0, outdated == "" && lacks == "":
	case mode == "update":
		if err := own.write(path); err != nil {
			t.Errorf("service %s: write the schema file: %v", service.Name(), err)
			return
		}
		t.Logf("the schema file %s\nwrote %s: commit it", cmp.Or(outdated, lacks), path)
	case outdated == "":
		t.Logf("the schema file %s %s\nwrite it with this command, and commit it: %s", path, lacks, command)
	default:
		t.Errorf("service %s: the schema file %s %s\nwrite it with this command, and commit it: %s", service.Name(), path, outdated, command)
	}
}

const (
	lacksGoTypes   = "has format 1, which cannot reveal a change such as int to time.Duration"
	lacksConstants = "has no names of constants, so it cannot reveal that one is inserted"
)

// compare returns the legal changes that the file at path lacks, or "". The error has all that is wrong if the service
// follows the release that the file describes.
func (f schemaFile) compare(service *quorate.Service, path string) (outdated string, _ error) {
	if f.Service != service.Name() {
		return "", fmt.Errorf("%s is the schema of the service %q, whose data no other service can open: restore that name, or give each service its own file", path, f.Service)
	}
	declared, hasSource := bridge.Service(service).Schema(), f.Format > 1
	own := declared.WithSource()
	if f.HasConstants() {
		own = own.WithConstants()
	}
	release := schemaFile{Schema: *declared}
	if hasSource {
		release.Schema = *own
	}
	if service != lease.Service {
		f.adoptLease(release)
	}
	conflicts, fields := f.Changes(own), ""
	for _, edit := range f.Edits(own, hasSource) {
		if edit.Breaks {
			conflicts = append(conflicts, errors.New(edit.Text))
		} else if !slices.ContainsFunc(conflicts, func(err error) bool { return strings.HasPrefix(err.Error(), edit.Text) }) {
			fields += "\n" + edit.Text
		}
	}
	if len(conflicts) > 0 {
		return "", fmt.Errorf("it cannot follow the release in %s:\n%w%s\nif no cluster has run that release, restore the file of your last release, or delete it",
			path, errors.Join(conflicts...), fields)
	}
	if fields != "" {
		fields += "\nif a renamed or retyped field has another meaning, declare quorate.Migrate or quorate.Move, or rename its index or operation"
	}
	release.keepRetired(f)
	return f.lacks(release) + fields, nil
}

// adoptLease takes the parts of package lease from a release, if the file has that package too. They change with
// Quorate, which checks them itself, so an upgrade of Quorate does not make a file outdated.
func (f *schemaFile) adoptLease(release schemaFile) {
	_, had := f.Tables[acl.LockTable]
	if _, has := release.Tables[acl.LockTable]; !had || !has || f.Operations == nil {
		return
	}
	f.Tables, f.Operations = maps.Clone(f.Tables), maps.Clone(f.Operations)
	parts := bridge.Service(lease.Service).Schema()
	for name := range parts.Tables {
		f.Tables[name] = release.Tables[name]
	}
	for name := range parts.Operations {
		f.Operations[name] = release.Operations[name]
	}
}

// keepRetired adds the tables that an earlier release has dropped or moved. A cluster remembers their
// names after the declarations are deleted, and refuses to use them again.
func (f *schemaFile) keepRetired(earlier schemaFile) {
	tables := make(map[string]shape.Table)
	for name, t := range earlier.Tables {
		if t.Retired {
			tables[name] = shape.Table{Retired: true, MovedTo: t.MovedTo, Gone: true}
		}
	}
	maps.Copy(tables, f.Tables)
	f.Tables = tables
}

// lacks says in what a file differs from a release, or returns "".
func (f schemaFile) lacks(release schemaFile) string {
	all := slices.Concat(
		differences("table", f.Tables, release.Tables),
		differences("index", f.Indexes, release.Indexes),
		differences("operation", f.Operations, release.Operations))
	if len(all) == 0 {
		return ""
	}
	text := "lacks these legal changes: " + strings.Join(all, ", ")
	for name := range f.Operations {
		if _, kept := release.Operations[name]; !kept {
			return text + "\ncallers of a removed operation fail: keep it until they are upgraded"
		}
	}
	return text
}

// differences names the parts that were added, changed or removed.
func differences[P any](kind string, old, own map[string]P) (all []string) {
	for name, part := range own {
		was, found := old[name]
		// Shapes always have a form in JSON.
		before, _ := json.Marshal(was)
		after, _ := json.Marshal(part)
		if !found {
			all = append(all, fmt.Sprintf("%s %s is new", kind, name))
		} else if !bytes.Equal(before, after) {
			all = append(all, fmt.Sprintf("%s %s has changed", kind, name))
		}
	}
	for name := range old {
		if _, found := own[name]; !found {
			all = append(all, fmt.Sprintf("%s %s is gone", kind, name))
		}
	}
	slices.Sort(all)
	return all
}
