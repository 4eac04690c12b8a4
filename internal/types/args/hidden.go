package args

import (
	"fmt"
	"reflect"

	"github.com/quorate/quorate/internal/types/gotype"
)

// RefuseHidden returns an error if arguments that a client has encoded set a hidden field, at any depth. It leaves malformed
// arguments to Binder.Check.
func (c *StructCodec) RefuseHidden(list [][]byte) error {
	list = withoutMark(list)
	for i := range min(len(list), len(c.fields)) {
		f := &c.fields[i]
		switch {
		case list[i] == nil:
		case f.hidden:
			return argumentError(f.name, errSetsHidden(f.goName))
		case gotype.DeclaresHidden(f.typ):
			v := reflect.New(f.typ).Elem()
			if f.codec.parse(refTo(v), list[i], nil) != nil {
				continue
			}
			if name := gotype.SetHidden(v); name != "" {
				return argumentError(f.name, errSetsHidden(name))
			}
		}
	}
	return nil
}

func errSetsHidden(goName string) error {
	return fmt.Errorf("sets the hidden field %s, which only code in the process of a node may set: leave it zero", goName)
}
