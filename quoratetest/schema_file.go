package quoratetest

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/text/textfile"
	"github.com/quorate/quorate/internal/types/shape"
)

// schemaFormat is the version of the file of CheckSchema.
//
// Stored(v0.3.0): format 1 lacks shape.TypeSource and shape.FieldSource.
const schemaFormat = 2

// schemaFile is the file of CheckSchema, in JSON. Users commit it, so later releases must read it.
type schemaFile struct {
	Format  int    `json:"format"`
	Service string `json:"service"`
	shape.Schema
}

// schemaFileBytesMax leaves 64 KiB for each of a thousand tables and operations.
const schemaFileBytesMax = 64 << 20

// conflictMarker matches the lines that version control puts around a merge conflict.
var conflictMarker = regexp.MustCompile(`(?m)^(<{7}|={7}|>{7})`)

// readSchemaFile reads a file. Its white space, line endings and encoding do not matter.
func readSchemaFile(path string) (schemaFile, error) {
	content, err := textfile.ReadFile(path, schemaFileBytesMax)
	if err != nil {
		return schemaFile{}, fmt.Errorf("read the schema file: %w", err)
	}
	f, err := parseSchemaFile(content)
	if err != nil {
		return schemaFile{}, fmt.Errorf("the schema file %s %w", path, err)
	}
	return f, nil
}

// parseSchemaFile returns errors that continue a sentence about the file.
func parseSchemaFile(content []byte) (f schemaFile, err error) {
	const restore = "restore it from version control, or delete it if the service was never deployed"
	line := func(offset int) int { return 1 + bytes.Count(content[:offset], []byte("\n")) }
	if len(bytes.TrimSpace(content)) == 0 {
		return f, errors.New("is empty: " + restore)
	}
	if at := conflictMarker.FindIndex(content); at != nil {
		return f, fmt.Errorf("has a merge conflict in line %d: take the file of the branch that is deployed, and run the test again", line(at[0]))
	}
	err = json.Unmarshal(content, &f)
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
		return f, fmt.Errorf("is not JSON in line %d: %v; %s", line(max(int(syntax.Offset)-1, 0)), err, restore)
	}
	if f.Format > schemaFormat {
		return f, fmt.Errorf("has format %d, and this release of Quorate reads %d: use a newer one", f.Format, schemaFormat)
	}
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok && wrong.Field != "" {
		return f, fmt.Errorf("is damaged: %v; %s", err, restore)
	}
	if f.Format < 1 || f.Service == "" {
		return f, errors.New(`lacks "format" or "service", so CheckSchema has not written it: pass another path, or delete it`)
	}
	// A misspelled field would otherwise be read as one that is absent.
	strict := json.NewDecoder(bytes.NewReader(content))
	strict.DisallowUnknownFields()
	if err := strict.Decode(new(schemaFile)); err != nil {
		return f, fmt.Errorf("is damaged: %v; %s", err, restore)
	}
	if len(f.Tables) == 0 || !f.Valid() {
		return f, errors.New("is damaged: the tables or a part of a type are missing; " + restore)
	}
	return f, nil
}

// write replaces the file, and creates its directory if necessary.
func (f schemaFile) write(path string) error {
	content, err := json.MarshalIndent(f, "", "\t")
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o777); err != nil {
		return err
	}
	return os.WriteFile(path, []byte(joinObjects(string(content))), 0o666)
}

// joinObjects puts each object of indented JSON on one line, unless it contains a list or is near the top. So a
// field of a row has one line in a diff.
func joinObjects(indented string) string {
	var joined strings.Builder
	opensList := func(line string) bool { return strings.HasSuffix(line, "[") }
	for lines := strings.Split(indented, "\n"); len(lines) > 0; lines = lines[1:] {
		joined.WriteString(lines[0])
		indent := strings.TrimSuffix(lines[0], strings.TrimLeft(lines[0], "\t"))
		if strings.HasSuffix(lines[0], "{") && len(indent) >= 2 {
			end := slices.IndexFunc(lines, func(line string) bool { return strings.HasPrefix(line, indent+"}") })
			if !slices.ContainsFunc(lines[:end], opensList) {
				for _, line := range lines[1 : end+1] {
					joined.WriteString(" " + strings.TrimLeft(line, "\t"))
				}
				lines = lines[end:]
			}
		}
		joined.WriteString("\n")
	}
	return joined.String()
}
