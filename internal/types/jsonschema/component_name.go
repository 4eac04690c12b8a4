package jsonschema

import (
	"reflect"
	"regexp"
	"strings"

	"github.com/quorate/quorate/internal/types/gotype"
)

// componentName returns the words from which the OpenAPI schema of a struct is named; "" if it has no name.
//
// It includes the type arguments only for a quorate.Page. The documents of released services name other generic types
// without their arguments, and the users of generated clients have those names in their code.
func componentName(t reflect.Type) string {
	if isPage(t) {
		return nameWithArguments(t)
	}
	return nameWithoutArguments(t)
}

// isPage reports whether a type is an instance of quorate.Page. Package reflect does not tell the generic type of an
// instance, so isPage compares the package and the name with a known instance.
func isPage(t reflect.Type) bool {
	page := gotype.Hooks.Page
	return page != nil && t.PkgPath() == page.PkgPath() && nameWithoutArguments(t) == nameWithoutArguments(page)
}

func nameWithoutArguments(t reflect.Type) string {
	name, _, _ := strings.Cut(t.Name(), "[")
	return name
}

func nameWithArguments(t reflect.Type) string {
	return typeWords.Replace(qualifiers.ReplaceAllString(t.Name(), ""))
}

var (
	// qualifiers matches the package of a type, and the number that the compiler gives a type inside a function.
	qualifiers = regexp.MustCompile(`[^\[\]*, ]+\.|·\d+`)
	typeWords  = strings.NewReplacer("[]", " list of ", "[", " of ", "*", " optional ")
)
