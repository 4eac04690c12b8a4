package patch

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"strconv"
	"strings"

	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/internal/types/jsonwire"
)

// This file compares and patches JSON without a Go type, as in RFC 7386. A member that is null is the same as a missing one.

var null = json.RawMessage("null")

func isNull(raw json.RawMessage) bool { return string(raw) == "null" }

func isObject(raw json.RawMessage) bool { return len(raw) > 0 && raw[0] == '{' }

// membersOf returns nil unless JSON is an object with distinct names.
func membersOf(raw json.RawMessage) map[string]json.RawMessage {
	if !isObject(raw) {
		return nil
	}
	members, _ := jsonwire.Object(raw) // the result is nil after an error
	return members
}

// MergeJSON returns a document with the changes of a patch.
func MergeJSON(document, patch json.RawMessage) json.RawMessage {
	members, changes := membersOf(document), membersOf(patch)
	if changes == nil {
		return patch
	}
	if members == nil { // a null in the new object is no member either
		members = make(map[string]json.RawMessage)
	}
	for name, change := range changes {
		if isNull(change) {
			delete(members, name)
		} else {
			members[name] = MergeJSON(members[name], change)
		}
	}
	return args.ObjectOf(members)
}

// DiffJSON returns the smallest patch that turns one document into another, or nil if they are equal. A nil document is null.
func DiffJSON(from, to json.RawMessage) json.RawMessage {
	from, to = orNullJSON(from), orNullJSON(to)
	old, members := membersOf(from), membersOf(to)
	if old == nil || members == nil {
		if EqualJSON(from, to) {
			return nil
		}
		return to
	}
	all, changes := maps.Clone(old), make(map[string]json.RawMessage)
	maps.Copy(all, members)
	for name := range all {
		if change := DiffJSON(old[name], members[name]); change != nil {
			changes[name] = change
		}
	}
	return objectOrNil(changes)
}

// CompareJSON returns what a document has in place of the members that a condition expects, or nil if it has them all. An empty
// object expects an empty object.
func CompareJSON(document, condition json.RawMessage) json.RawMessage {
	members, expected := membersOf(document), membersOf(condition)
	if members == nil || len(expected) == 0 {
		return DiffJSON(condition, document)
	}
	found := make(map[string]json.RawMessage)
	for name, value := range expected {
		if other := CompareJSON(members[name], value); other != nil {
			found[name] = other
		}
	}
	return objectOrNil(found)
}

func orNullJSON(raw json.RawMessage) json.RawMessage {
	if raw == nil {
		return null
	}
	return raw
}

func objectOrNil(members map[string]json.RawMessage) json.RawMessage {
	if len(members) == 0 {
		return nil
	}
	return args.ObjectOf(members)
}

// EqualJSON reports whether two documents differ only in spaces, escapes, the order of members, and the notation of numbers.
// It rounds no number.
func EqualJSON(a, b json.RawMessage) bool {
	return bytes.Equal(a, b) || bytes.Equal(normalize(a, exactNumber), normalize(b, exactNumber))
}

// exactNumber returns the one notation of a number in which its digits neither begin nor end with a zero.
func exactNumber(number json.Number) json.Number {
	text, isNegative := strings.CutPrefix(strings.ToLower(string(number)), "-")
	mantissa, power, _ := strings.Cut(text, "e")
	whole, fraction, _ := strings.Cut(mantissa, ".")
	significant := strings.TrimRight(whole+fraction, "0")
	digits := strings.TrimLeft(significant, "0")
	if digits == "" {
		return "0"
	}
	exponent, err := strconv.ParseInt(cmp.Or(power, "0"), 10, 32)
	if err != nil {
		return number // such an exponent is compared as it is written
	}
	if isNegative {
		digits = "-" + digits
	}
	return json.Number(digits + "e" + strconv.FormatInt(exponent+int64(len(whole)-len(significant)), 10))
}

// Normalize undoes what a program such as jq may do to JSON that it copies: spaces, escapes, the order of members, and the
// notation of numbers. Exported rows hold a checksum of the result, so the result never changes.
func Normalize(text []byte) []byte { return normalize(text, roundedNumber) }

// roundedNumber returns a number as a float has it. An integer keeps its digits, of which a float has too few.
func roundedNumber(number json.Number) json.Number {
	if f, err := number.Float64(); err == nil && strings.ContainsAny(string(number), ".eE") {
		return json.Number(strconv.FormatFloat(f, 'f', -1, 64))
	}
	return number
}

func normalize(text []byte, notation func(json.Number) json.Number) []byte {
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	var tree any
	if decoder.Decode(&tree) != nil {
		return text
	}
	normal, _ := json.Marshal(normalizeNumbers(tree, notation)) // decoded JSON can be encoded
	return normal
}

func normalizeNumbers(tree any, notation func(json.Number) json.Number) any {
	switch node := tree.(type) {
	case map[string]any:
		for name, member := range node {
			node[name] = normalizeNumbers(member, notation)
		}
	case []any:
		for i, element := range node {
			node[i] = normalizeNumbers(element, notation)
		}
	case json.Number:
		return notation(node)
	}
	return tree
}
