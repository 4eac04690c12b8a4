package args

import (
	"reflect"
	"regexp"
	"strings"
)

// componentName returns the words from which the OpenAPI schema of a struct is named; "" if it has no name.
func componentName(t reflect.Type) string { return componentNameOf(t.PkgPath(), t.Name()) }

// componentNameOf includes the type arguments only for a quorate.Page. The documents of released services name other
// generic types without their arguments, and the users of generated clients have those names in their code.
func componentNameOf(pkgPath, name string) string {
	generic, _, _ := strings.Cut(name, "[")
	if pkgPath != "github.com/quorate/quorate" || generic != "Page" {
		return generic
	}
	return typeWords.Replace(qualifiers.ReplaceAllString(name, ""))
}

var (
	// qualifiers matches the package of a type, and the number that the compiler gives a type inside a function.
	qualifiers = regexp.MustCompile(`[^\[\]*, ]+\.|·\d+`)
	typeWords  = strings.NewReplacer("[]", " list of ", "[", " of ", "*", " optional ")
)
