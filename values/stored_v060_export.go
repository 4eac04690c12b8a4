package values

import (
	"reflect"

	"github.com/quorate/quorate/internal/types/gotype"
	"github.com/quorate/quorate/internal/types/jsonwire"
)

// Stored(v0.6.0): an export has the JSON that releases v0.3.0 to v0.6.0 read. It differs from Show where that JSON could not
// be read back, and ignores the options in json tags.

// appendExported implements gotype.Hooks.AppendExported.
func appendExported(dst []byte, value any) ([]byte, error) {
	return planner{shown: true, exported: true, lossless: true}.appendJSON(dst, &exportPlans, value)
}

// exportsByMethods reports whether an export calls the marshaler of a type. A number that a marshaler only rescales, without an
// unmarshaler, is written as it is stored. Any other marshaler may mask a secret, which the export then has only in base64.
func exportsByMethods(t reflect.Type) bool {
	own := gotype.Of(t)
	isNumber := own.Class.IsInteger() || own.Class == gotype.Float
	return own.Export.Readable() || own.Export != nil && !(isNumber && jsonwire.IsNumber(own.Export.Zero()))
}

// exportsByFields reports whether an export has the fields of an embedded struct with a marshaler. It has if the methods read
// them all back, so that none is a secret.
func exportsByFields(r reflect.Value) bool {
	again, ok := gotype.Of(r.Type()).Methods.Reread(r)
	a, errA := valueOf(r, false)
	b, errB := valueOf(again, false)
	return ok && errA == nil && errB == nil && a.Equal(b)
}
