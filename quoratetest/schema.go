package quoratetest

import (
	"bytes"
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
	"github.com/quorate/quorate/internal"
	"github.com/quorate/quorate/internal/shape"
)

// schemaVariable is the environment variable that lets CheckSchema write its file, if it is "update".
const schemaVariable = "QUORATETEST_SCHEMA"

// CheckSchema compares the tables, indexes and operations of a service with a file that you commit:
//
//	func TestSchema(t *testing.T) { quoratetest.CheckSchema(t, service, "testdata/schema.json") }
//
// It fails t for each change that would misread stored rows, leave a table behind or break a caller. The
// message names the table, the field and the declaration that makes the change legal. It also fails for
// an exported field that json:"-" keeps from being stored.
//
// After a legal change the file is outdated. That is a failure too, because the next change must be
// compared with the current schema. This command writes a missing or outdated file:
//
//	QUORATETEST_SCHEMA=update go test -run TestSchema
//
// It never replaces a file that is damaged or that the service conflicts with. If no cluster has run
// what the file describes, restore the file of your last release, or delete it.
func CheckSchema(t testing.TB, service *quorate.Service, path string) {
	t.Helper()
	mode := os.Getenv(schemaVariable)
	if mode != "" && mode != "update" {
		t.Errorf("%s is %q: set it to update, or unset it", schemaVariable, mode)
		return
	}
	own := schemaFile{Format: schemaFormat, Service: service.Name(), Schema: *internal.Schema(service)}
	problems := slices.Clone(internal.HiddenFields(service))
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
		if err := committed.admits(own, path); err != nil {
			problems = append(problems, err.Error())
		}
		own.keepRetired(committed)
		outdated = committed.lacks(own)
	}
	for _, problem := range problems {
		t.Errorf("service %s: %s", service.Name(), problem)
	}
	if len(problems) > 0 || outdated == "" {
		return
	}
	if mode == "" {
		t.Errorf("service %s: the schema file %s %s\nwrite it with this command, and commit it: %s=update go test -run '%s'",
			service.Name(), path, outdated, schemaVariable, runPattern(t))
		return
	}
	if err := own.write(path); err != nil {
		t.Errorf("service %s: write the schema file: %v", service.Name(), err)
		return
	}
	t.Logf("wrote %s: commit it", path)
}

// admits returns all that is wrong if a release follows the one that the file at path describes.
func (f schemaFile) admits(release schemaFile, path string) error {
	if f.Service != release.Service {
		return fmt.Errorf("%s is the schema of the service %q, whose data no other service can open: restore that name, or give each service its own file", path, f.Service)
	}
	changes := f.Changes(&release.Schema)
	if len(changes) == 0 {
		return nil
	}
	return fmt.Errorf("it cannot follow the release in %s:\n%w\nif no cluster has run that release, restore the file of your last release, or delete it",
		path, errors.Join(changes...))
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
	return "lacks these legal changes: " + strings.Join(all, ", ")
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
