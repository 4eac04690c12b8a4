package jsonschema

import (
	"reflect"
	"testing"
	"time"
)

type Page[T any] struct{ Rows []T }

func TestComponentName(t *testing.T) {
	type local struct{}
	for want, page := range map[string]reflect.Type{
		"PageOfString":           reflect.TypeFor[Page[string]](),
		"PageOfSchema":           reflect.TypeFor[Page[Schema]](),
		"PageOfLocal":            reflect.TypeFor[Page[local]](),
		"PageOfOptionalTime":     reflect.TypeFor[Page[*time.Time]](),
		"PageOfListOfComponents": reflect.TypeFor[Page[[]Components]](),
		"PageOfMapOfStringInt":   reflect.TypeFor[Page[map[string]int]](),
		"PageOfPageOfComponents": reflect.TypeFor[Page[Page[Components]]](),
	} {
		if got := identifier(nameWithArguments(page)); got != want {
			t.Errorf("%s is named %s, want %s", page, got, want)
		}
		if got := componentName(page); got != "Page" {
			t.Errorf("%s of another package is named %s", page, got)
		}
	}
}
