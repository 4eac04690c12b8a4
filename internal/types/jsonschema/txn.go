package jsonschema

import (
	"strings"

	"github.com/quorate/quorate/internal/types/args"
)

// txnSchema is argumentsSchema for TXN. It has the names of operations in lower case, although FromJSON accepts
// any case. It does not tell how deeply lists can be nested in "equals", or that an element of a
// list can be base64.
func txnSchema(c args.TxnCodec) Schema {
	definitions, queries, all := Schema{}, Schema{}, Schema{}
	for _, op := range c.Operations() {
		name, reference := strings.ToLower(op.Name), Schema{"$ref", "#/$defs/" + op.Name}
		definitions = append(definitions, op.Name, argumentsSchema(op.Codec))
		all = append(all, name, reference)
		if !op.Writes {
			queries = append(queries, name, reference)
		}
	}
	definitions = append(definitions, "equals", anyOf(
		Schema{"type", []string{"null", "boolean", "number", "string"}},
		base64Schema(),
		Schema{"type", "array", "items", Schema{"$ref", "#/$defs/equals"}},
	))
	queries = append(queries, "equals", Schema{"$ref", "#/$defs/equals"}, "fails", Schema{"type", "string", "minLength", 1})
	calls := Schema{"type", []string{"array", "null"}, "items", append(objectWith(all, 1), sharedName, "TxnCall")}
	conditions := Schema{"type", []string{"array", "null"}, "items", append(objectWith(queries, 2), "oneOf", []any{
		Schema{"required", []string{"equals"}}, Schema{"required", []string{"fails"}},
	}, sharedName, "TxnCondition")}
	return Schema{
		"type", "object",
		"properties", Schema{"if", conditions, "then", calls, "else", calls, "each", Schema{"type", "boolean"}},
		"additionalProperties", false,
		"$defs", definitions,
	}
}

// objectWith accepts an object with exactly n of the properties.
func objectWith(properties Schema, n int) Schema {
	return Schema{"type", "object", "properties", properties, "additionalProperties", false, "minProperties", n, "maxProperties", n}
}

// txnResultSchema returns the schema of an args.TxnResult.
func txnResultSchema() Schema {
	text := Schema{"type", "string"}
	value := Schema{"type", "object", "properties", Schema{"value", Schema{}}, "required", []string{"value"}, "additionalProperties", false}
	failure := Schema{
		"type", "object", "properties", Schema{"error", text, "code", text, "value", Schema{}},
		"required", []string{"error", "code"}, "additionalProperties", false,
	}
	either := Schema{"type", "object", "properties", failure.Keyword("properties")}
	return Schema{
		"type", "object",
		"properties", Schema{
			"held", Schema{"type", "boolean"},
			"results", Schema{"type", "array", "items", append(anyOf(value, failure), plainForm, either, sharedName, "TxnCallResult")},
		},
		"required", []string{"held", "results"}, "additionalProperties", false,
	}
}
