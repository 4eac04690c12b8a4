package jsonschema

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/quorate/quorate/internal/types/args"
)

// hint is the name of a pair in a Schema that only Components reads. It is not written as JSON, and is never the
// first pair.
type hint int

const (
	// plainForm has the Schema that replaces this one for code generators.
	plainForm hint = iota
	// typeName has the componentName of a Go struct type.
	typeName
	// sharedName has the name of a form that needs no suffix: it is not one of a user.
	sharedName
	// unitTag has the tag unit of a field.
	unitTag
)

// Components converts exact schemas to the plain ones of an OpenAPI document, and collects those that have a name.
//
// A generator of clients makes a union type of each alternative. So a plain schema leaves out the rare forms of a
// value, such as base64 for a Go string and null for an argument that can be left out.
type Components struct {
	// Schemas holds the named schemas.
	Schemas Schema
}

// Arguments returns a reference to the plain schema of the arguments of an operation.
func (c *Components) Arguments(operation string, s *args.Signature) Schema {
	exact := argumentsSchema(s.Codec)
	// TXN defines the arguments of the other operations, which refer to no definition themselves.
	conversion := plainConversion{components: c, input: true, defined: make(map[string]Schema)}
	definitions, _ := exact.Keyword("$defs").(Schema)
	for i := 0; i < len(definitions); i += 2 {
		name, definition := definitions[i].(string), definitions[i+1].(Schema)
		if definition.Keyword("properties") != nil {
			conversion.defined["#/$defs/"+name] = c.Add(Identifier(name)+"Arguments", conversion.of(definition))
		}
	}
	return c.Add(Identifier(operation)+"Arguments", conversion.of(exact))
}

// Result returns the plain schema of the result of an operation.
func (c *Components) Result(s *args.Signature) Schema {
	return plainConversion{components: c}.of(Result(s))
}

// Add adds a named schema and returns a reference to it. If a different schema has the name, it appends a number.
func (c *Components) Add(name string, s Schema) Schema {
	unique := name
	for number := 2; ; number++ {
		other := c.Schemas.Keyword(unique)
		if other == nil {
			c.Schemas = append(c.Schemas, unique, s)
			break
		}
		if bytes.Equal(appendSchema(nil, other), s.JSON()) {
			break
		}
		unique = name + strconv.Itoa(number)
	}
	return Schema{"$ref", "#/components/schemas/" + unique}
}

// Identifier returns the name of an operation in a form that programming languages accept: LEASE.KEEP_ALIVE
// becomes LeaseKeepAlive.
func Identifier(operation string) string { return identifier(strings.ToLower(operation)) }

func identifier(name string) string {
	var joined string
	for word := range strings.FieldsFuncSeq(spellOtherScripts(name), func(r rune) bool { return r > unicode.MaxASCII || !unicode.IsLetter(r) && !unicode.IsDigit(r) }) {
		joined += strings.ToUpper(word[:1]) + word[1:]
	}
	if joined == "" || unicode.IsDigit(rune(joined[0])) {
		return "X" + joined
	}
	return joined
}

// spellOtherScripts replaces each letter that is not Latin with its code point, because the name of a schema must be ASCII:
// 订单 becomes U8BA2U5355.
func spellOtherScripts(name string) string {
	var spelled strings.Builder
	for _, r := range name {
		if unicode.In(r, unicode.Letter, unicode.Mark) && !unicode.Is(unicode.Latin, r) {
			fmt.Fprintf(&spelled, "U%04X", r)
		} else {
			spelled.WriteRune(r)
		}
	}
	return spelled.String()
}

// isCaseless reports whether a character is a letter without case. oapi-codegen drops such letters from the name of a field.
func isCaseless(r rune) bool {
	return unicode.IsLetter(r) && !unicode.IsUpper(r) && !unicode.IsLower(r)
}

// plainConversion converts the schemas of the arguments, or of the result, of one operation.
type plainConversion struct {
	components *Components
	input      bool
	// defined holds the replacement of each reference. Any other reference accepts all values.
	defined map[string]Schema
}

// of returns the plain form of a schema.
func (c plainConversion) of(exact Schema) Schema { return c.convert(exact, true) }

func (c plainConversion) convert(exact Schema, keepNull bool) Schema {
	plain := c.withoutNull(exact)
	if name, ok := exact.hint(sharedName).(string); ok {
		plain = c.components.Add(name, plain)
	}
	if name, _ := exact.hint(typeName).(string); name != "" {
		// A suffix keeps these apart from the names that generators add, such as Client and IncResponse.
		suffix := "Output"
		if c.input {
			suffix = "Input"
		}
		plain = c.components.Add(identifier(name)+suffix, plain)
	}
	if keepNull && exact.allowsNull() {
		plain = orNull(plain)
	}
	description, _ := exact.Keyword("description").(string)
	if unit := unitOf(exact); unit != "" && description != "" {
		description += " (" + unit + ")"
	} else if unit != "" {
		description = unit
	}
	// Generators for TypeScript take a field with the keyword default for required.
	if preset, ok := exact.Keyword("default").(json.RawMessage); ok {
		description = strings.TrimSpace(description + " (default: " + string(preset) + ")")
	}
	if description != "" {
		plain = append(slices.Clip(plain), "description", description)
	}
	return plain
}

// withoutNull returns the plain form of a schema without its description, and without the alternative null.
func (c plainConversion) withoutNull(exact Schema) Schema {
	if plain, ok := exact.hint(plainForm).(Schema); ok {
		return plain
	}
	if reference, ok := exact.Keyword("$ref").(string); ok {
		return c.defined[reference]
	}
	if alternatives, ok := exact.Keyword("anyOf").([]any); ok {
		if first, ok := alternatives[0].(Schema); ok {
			return c.of(first) // the others are rare
		}
		return Schema{"allOf", alternatives[:1]} // from the method JSONSchema
	}
	plain := Schema{}
	for i := 0; i < len(exact); i += 2 {
		keyword, _ := exact[i].(string)
		value := exact[i+1]
		switch inner, isSchema := value.(Schema); {
		case keyword == "" || slices.Contains([]string{"description", "default", "$defs", "not", "oneOf"}, keyword):
			continue
		case keyword == "additionalProperties" && !isSchema && !c.input:
			continue // a later release may add fields
		case keyword == "properties":
			value = c.properties(inner)
		case isSchema:
			value = c.of(inner)
		case keyword == "type" && exact.allowsNull():
			value = value.([]string)[0]
		}
		plain = append(plain, keyword, value)
	}
	return plain
}

func (c plainConversion) properties(exact Schema) Schema {
	plain := slices.Clone(exact)
	for i := 1; i < len(plain); i += 2 {
		plain[i] = c.convert(exact[i].(Schema), !c.input) // in arguments, null is the same as leaving the field out
		if name := exact[i-1].(string); strings.ContainsFunc(name, isCaseless) {
			plain[i] = append(slices.Clip(plain[i].(Schema)), "x-go-name", identifier(name))
		}
	}
	return plain
}

// withPlainString returns the schema of an argument that reads its own JSON. If that is a Go string which accepts
// any JSON string among other forms, as kv.Key does, the plain form has only the string.
func withPlainString(t reflect.Type, s Schema) Schema {
	var custom struct{ AnyOf []map[string]any }
	alternatives, _ := s.Keyword("anyOf").([]any)
	if t.Kind() != reflect.String || len(alternatives) == 0 || json.Unmarshal(appendSchema(nil, alternatives[0]), &custom) != nil {
		return s
	}
	if slices.ContainsFunc(custom.AnyOf, func(form map[string]any) bool { return len(form) == 1 && form["type"] == "string" }) {
		return append(s, plainForm, Schema{"type", "string"})
	}
	return s
}

// hint returns the value of a hint, or nil.
func (s Schema) hint(name hint) any {
	for i := 0; i+1 < len(s); i += 2 {
		if s[i] == name {
			return s[i+1]
		}
	}
	return nil
}

// allowsNull reports whether orNull has extended the schema.
func (s Schema) allowsNull() bool {
	if alternatives, ok := s.Keyword("anyOf").([]any); ok {
		last, _ := alternatives[len(alternatives)-1].(Schema)
		return last.Keyword("type") == "null"
	}
	_, several := s.Keyword("type").([]string)
	return several
}

// Parameters returns the OpenAPI parameter of each field. in is "path" or "query".
func (c *Components) Parameters(codec *args.StructCodec, in string) (parameters []Schema) {
	conversion := plainConversion{components: c, input: true}
	members, _ := codec.Members() // parameters have no groups
	for _, m := range members {
		parameter := Schema{"name", m.Name, "in", in, "required", in == "path" || m.Required}
		schema := conversion.convert(memberSchema(m), false)
		if m.IsWords {
			parameters = append(parameters, append(parameter, "schema", schema))
		} else {
			parameters = append(parameters, append(parameter, "content", Schema{"application/json", Schema{"schema", schema}}))
		}
	}
	return parameters
}

// Shown returns the plain schema of the values of a type as the APIs show them, or of those values and null.
func (c *Components) Shown(t reflect.Type, nullable bool) Schema {
	exact := resultSchema(t, true)
	if nullable {
		exact = orNull(exact)
	}
	return plainConversion{components: c}.of(exact)
}
