package jsonschema

import (
	"encoding/json"
	"reflect"

	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/internal/types/gotype"
)

// Of returns the schemas of the arguments of an operation in JSON, and of its result. A type of an argument that has its own
// UnmarshalJSON describes itself with a method JSONSchema() string.
func Of(s *args.Signature) (arguments, result json.RawMessage) {
	return argumentsSchema(s.Codec).JSON(), Result(s).JSON()
}

// Result returns the schema of the result of an operation, as the APIs show it.
func Result(s *args.Signature) Schema {
	if _, isTxn := s.Codec.(args.TxnCodec); isTxn {
		return txnResultSchema()
	}
	return resultSchema(s.Result, s.OwnResult != nil)
}

// argumentsSchema returns the schema of the objects that the method FromJSON of a codec accepts.
func argumentsSchema(c args.Codec) Schema {
	if txn, isTxn := c.(args.TxnCodec); isTxn {
		return txnSchema(txn)
	}
	return objectSchema(c.(*args.StructCodec))
}

func objectSchema(c *args.StructCodec) Schema {
	members, groups := c.Members()
	properties, required, open := Schema{}, []string{}, false
	for _, m := range members {
		properties = append(properties, m.Name, memberSchema(m))
		if m.Required {
			required = append(required, m.Name)
		}
	}
	for _, g := range groups {
		if custom := customSchema(g.Type); g.Name == "" && len(custom) > 0 {
			return custom
		}
		if g.IsMember {
			properties, required = append(properties, g.Name, unmarshalerSchema(g.Type)), append(required, g.Name)
			continue
		}
		open = true // an unmarshaler decides, so the names of the fields are only a guide
		for _, m := range g.Members {
			properties = append(properties, m.Name, described(m.Doc))
		}
	}
	object := Schema{"type", "object", "properties", properties}
	if len(required) > 0 {
		object = append(object, "required", required)
	}
	if open {
		return object
	}
	return append(object, "additionalProperties", false)
}

// memberSchema returns the schema of a field. A field that may be left out may be null too, which is the same.
func memberSchema(m args.Member) Schema {
	var value Schema
	switch {
	case m.Quoted:
		value = quotedSchema(m.Type)
	case m.Partial != nil:
		value = append(objectSchema(m.Partial), typeName, componentName(m.Type))
	default:
		value = inputSchema(m.Type)
	}
	if !m.Required {
		value = orNull(value)
	}
	s := append(described(m.Doc), value...)
	if m.Default != nil {
		s = append(s, "default", m.Default)
	}
	return withUnit(s, m.Unit)
}

// inputSchema returns the schema of an argument, or of a part of one, whose type package args has accepted.
func inputSchema(t reflect.Type) Schema {
	own := gotype.Of(t)
	readsJSON := own.Class != gotype.Value && own.Class != gotype.Time && reflect.PointerTo(t).Implements(reflect.TypeFor[json.Unmarshaler]())
	switch {
	case own.Unmarshaler != nil:
		return unmarshalerSchema(t)
	case own.Class == gotype.Slice, args.IsNamedBytes(t), args.IsReadAsList(t):
		return Schema{"type", "array", "items", inputSchema(t.Elem()), "maxItems", args.CountMax}
	case own.Class.IsScalar() && readsJSON: // a type of gotype.KeepText
		return withPlainString(t, customSchema(t))
	}
	switch own.Class {
	case gotype.Adapted:
		return inputSchema(own.Adapter.Stored)
	case gotype.Value:
		return valueSchema()
	case gotype.Pointer:
		return orNull(inputSchema(t.Elem()))
	case gotype.Map:
		return Schema{"type", "object", "additionalProperties", inputSchema(t.Elem())}
	case gotype.Array, gotype.ByteArray:
		return Schema{"type", "array", "items", inputSchema(t.Elem()), "minItems", t.Len(), "maxItems", t.Len()}
	case gotype.Struct:
		c, _ := args.CodecOf(t) // the codec of the operation has it
		if args.IsEmptyStruct(t) {
			return orNull(objectSchema(c))
		}
		return append(objectSchema(c), typeName, componentName(t))
	case gotype.Float:
		return numberSchema(t)
	}
	return resultSchema(t, false) // the other scalars are read as they are written
}
