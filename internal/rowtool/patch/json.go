package patch

import (
	"bytes"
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
	if members == nil || changes == nil {
		return patch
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

// EqualJSON reports whether two documents differ only in what Normalize undoes.
func EqualJSON(a, b json.RawMessage) bool {
	return bytes.Equal(a, b) || bytes.Equal(Normalize(a), Normalize(b))
}

// Normalize undoes what a program such as jq may do to JSON that it copies: spaces, escapes, the order of members, and the
// notation of numbers. Exported rows hold a checksum of the result, so the result never changes.
func Normalize(text []byte) []byte {
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	var tree any
	if decoder.Decode(&tree) != nil {
		return text
	}
	normal, _ := json.Marshal(normalizeNumbers(tree)) // decoded JSON can be encoded
	return normal
}

func normalizeNumbers(tree any) any {
	switch node := tree.(type) {
	case map[string]any:
		for name, member := range node {
			node[name] = normalizeNumbers(member)
		}
	case []any:
		for i, element := range node {
			node[i] = normalizeNumbers(element)
		}
	case json.Number:
		// An integer keeps its digits, of which a float has too few.
		if f, err := node.Float64(); err == nil && strings.ContainsAny(string(node), ".eE") {
			return json.Number(strconv.FormatFloat(f, 'f', -1, 64))
		}
	}
	return tree
}
