package dump

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"
	"strconv"

	"github.com/quorate/quorate/internal/redis/collection"
	"github.com/quorate/quorate/internal/types/jsonwire"
	"github.com/quorate/quorate/kv"
)

// object is the fields of a JSON object.
type object map[string]json.RawMessage

// has reports whether the object has one of the fields.
func (o object) has(names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return o[name] != nil })
}

// hasOnly reports whether the object has no other fields.
func (o object) hasOnly(names ...string) bool {
	for name := range o {
		if !slices.Contains(names, name) {
			return false
		}
	}
	return true
}

// json returns the object as JSON, with the text of each value as it is.
func (o object) json() []byte {
	text := []byte{'{'}
	for i, name := range slices.Sorted(maps.Keys(o)) {
		if i > 0 {
			text = append(text, ',')
		}
		text = append(append(text, quote(name)+":"...), o[name]...)
	}
	return append(text, '}')
}

// key returns the field "key", or nil if that is missing or invalid.
func (o object) key() *string {
	var key kv.Key
	if key.UnmarshalJSON(o["key"]) != nil {
		return nil
	}
	return new(string(key))
}

// hasUnsupportedValue reports whether the field "value" is null, a boolean or a number that is no integer of 64 bits.
//
// Stored(v0.4.0): an export of that release may have such lines.
func (o object) hasUnsupportedValue() bool {
	_, isInteger := o.integer("value")
	return jsonwire.IsNumber(o["value"]) && !isInteger || slices.Contains([]string{"null", "true", "false"}, string(o["value"]))
}

// integer returns a field that is an integer of 64 bits.
func (o object) integer(name string) (int64, bool) {
	if !jsonwire.IsNumber(o[name]) {
		return 0, false
	}
	digits, err := jsonwire.Integer(o[name])
	if err != nil {
		return 0, false
	}
	n, err := strconv.ParseInt(string(digits), 10, 64)
	return n, err == nil
}

// expiry returns the expiry in the fields "ttl" and "until", and whether they are valid.
func (o object) expiry() (e expiry, ok bool) {
	for _, name := range []string{"ttl", "until"} {
		if !o.has(name) || string(o[name]) == "null" {
			continue
		}
		n, ok := o.integer(name)
		if !ok || n < 1 || e.isSet() {
			return e, false
		}
		e = expiry{name, n}
	}
	return e, true
}

// operation is an element of a transaction.
type operation struct {
	name string
	args object
}

// operations returns the elements of a list in a transaction. It returns nil if one is invalid.
func (o object) operations(list string) (all []operation) {
	elements, _ := jsonwire.List(o[list])
	for _, element := range elements {
		named, _ := jsonwire.Object(element)
		if len(named) != 1 {
			return nil
		}
		for name, raw := range named {
			args, _ := jsonwire.Object(raw)
			all = append(all, operation{name, args})
		}
	}
	return all
}

// parsePart returns the part in a line that has the form of part.line, with any number of elements and commands.
// It returns false for other lines, which cannot be split.
func parsePart(line object) (p part, ok bool) {
	if line.has("then") {
		return parseElements(line)
	}
	key := line.key()
	if key == nil || !line.hasOnly("key", "value", "ttl", "until") || p.value.UnmarshalJSON(line["value"]) != nil {
		return p, false
	}
	p.key, p.typ = *key, kv.TypeString
	p.expiry, ok = line.expiry()
	return p, ok
}

func parseElements(line object) (p part, ok bool) {
	steps := line.operations("then")
	var keys []*string
	if len(steps) > 0 && steps[0].name == "delete" && steps[0].args.hasOnly("key") {
		p.replaces = true
		keys = append(keys, steps[0].args.key())
		steps = steps[1:]
	}
	if last := len(steps) - 1; last >= 0 && steps[last].name == "expire" && steps[last].args.hasOnly("key", "ttl", "until") {
		p.expiry, ok = steps[last].args.expiry()
		if !ok || !p.expiry.isSet() {
			return p, false
		}
		keys = append(keys, steps[last].args.key())
		steps = steps[:last]
	}
	for _, s := range steps {
		typ, key, elements := parseCommand(s)
		if typ == "" || p.typ != "" && typ != p.typ {
			return p, false
		}
		p.typ, p.key = typ, key
		p.elements = append(p.elements, elements...)
		keys = append(keys, &key)
	}
	if p.typ == "" || !line.hasOnly("then", "if") || slices.ContainsFunc(keys, func(key *string) bool { return key == nil || *key != p.key }) {
		return p, false
	}
	if !line.has("if") {
		return p, true
	}
	p.continues = true
	var condition bytes.Buffer
	err := json.Compact(&condition, line["if"])
	return p, err == nil && condition.String() == p.condition()
}

// parseCommand returns what one of storeCommands, XADD or XSETID adds. The type is "" for any other operation.
func parseCommand(o operation) (typ, key string, elements []string) {
	list, _ := jsonwire.List(o.args["args"])
	if o.name != "redis" || !o.args.hasOnly("args") || len(list) < 3 {
		return "", "", nil
	}
	args := make([]string, len(list))
	for i, raw := range list {
		var err error
		if args[i], err = jsonwire.Bytes(raw, "a string"); err != nil {
			return "", "", nil
		}
	}
	if args[0] == "XADD" || args[0] == "XSETID" {
		return collection.Stream, args[1], streamElement(args[0], args[2:]...)
	}
	for of, command := range storeCommands {
		if command == args[0] {
			typ = of
		}
	}
	key, elements = args[1], args[2:]
	if len(elements)%widthOf(typ) != 0 {
		return "", "", nil
	}
	for i := 0; typ == collection.ZSet && i < len(elements); i += 2 {
		if _, err := strconv.ParseFloat(elements[i], 64); err != nil { // such as an option of ZADD
			return "", "", nil
		}
		elements[i], elements[i+1] = elements[i+1], elements[i]
	}
	return typ, key, elements
}
