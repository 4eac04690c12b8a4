package httpapi

import (
	"bytes"
	"encoding/json/jsontext"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/quorate/quorate"
)

// This file has the wildcards of a declared route. A route's function usually authorizes a value in the path. So no other
// part of a request may choose the field for which that value stands:
//
//   - A wildcard that supplies no field is refused, unless the declaration shows that it is meant so (checkWildcards).
//   - A body or a query may repeat the value in the path, as a client does that sends an object back. The repetition is compared
//     and removed, so the field always comes from the path (checkRepeated).

// splitSets divides the last arguments of Handle into the names of fields and the names of wildcards, which are in braces.
func splitSets(sets []string) (fields, wildcards []string) {
	for _, name := range sets {
		if strings.HasPrefix(name, "{") {
			wildcards = append(wildcards, wildcardName(name))
		} else {
			fields = append(fields, name)
		}
	}
	return fields, wildcards
}

// checkWildcards refuses a wildcard that supplies no field and is not among named.
func (d *declaredCall) checkWildcards(named []string) error {
	for _, name := range named {
		if !slices.Contains(d.at.wildcards, name) {
			return fmt.Errorf("the pattern has no wildcard {%s}: remove that name", name)
		}
	}
	for _, name := range d.codec.Unused {
		if slices.Contains(named, name) {
			continue
		}
		var free []string
		for _, argument := range d.codec.Arguments() {
			free = append(free, argument.Name)
		}
		return fmt.Errorf("the wildcard {%[1]s} supplies no field of %[2]s, so the request could choose what it stands for: "+
			`give it the name of a field in JSON, one of %[3]q; or, if only your code reads it, add "{%[1]s}" after the function, `+
			"with each field that the function sets from it", name, d.op.Name(), free)
	}
	return nil
}

// pathWords returns the text of each argument of inPath.
func (d *declaredCall) pathWords(r *http.Request) [][]byte {
	words := make([][]byte, len(d.pathNames))
	for i, name := range d.pathNames {
		words[i] = []byte(r.PathValue(name))
	}
	return words
}

// checkRepeated refuses a word for the i-th argument of inPath, unless it means what the path means, as 7 and 07 do.
func (d *declaredCall) checkRepeated(r *http.Request, call *quorate.Call, i int, word []byte) error {
	words := d.pathWords(r)
	if bytes.Equal(words[i], word) {
		return nil
	}
	inPath, err := d.server.guard.ArgsFromText(d.inPath, call, words)
	if err != nil {
		return err
	}
	words = slices.Clone(words)
	words[i] = word
	repeated, err := d.server.guard.ArgsFromText(d.inPath, call, words)
	if err == nil && slices.EqualFunc(inPath, repeated, bytes.Equal) {
		return nil
	}
	name := d.pathNames[i]
	return &quorate.Error{Code: quorate.CodeInvalid, Field: name,
		Message: fmt.Sprintf("field %q is %.64q, but the path has %.64q: leave the field out, or send the same value", name, word, r.PathValue(name))}
}

// dropRepeatedMembers overwrites with spaces each member of a JSON object that repeats a value of the path. So the other
// members keep their offsets for the messages about them. It leaves text alone that is no valid object, which its reader refuses.
func (d *declaredCall) dropRepeatedMembers(r *http.Request, call *quorate.Call, object []byte) error {
	members := membersNamed(object, d.pathNames)
	for _, m := range members {
		if err := d.checkRepeated(r, call, m.name, m.word); err != nil {
			return err
		}
	}
	for _, m := range members {
		for i := m.start; i < m.end; i++ {
			object[i] = ' '
		}
	}
	if len(members) > 0 {
		// If the first member is gone, the next one still has its comma.
		rest := bytes.TrimLeft(object[bytes.IndexByte(object, '{')+1:], " \t\r\n")
		if rest[0] == ',' {
			rest[0] = ' '
		}
	}
	return nil
}

// member is a member of a JSON object.
type member struct {
	// name is the position of its name in a list.
	name int
	// word is the text of a string, and the JSON of any other value.
	word []byte
	// start and end are its offsets, including the comma before it.
	start, end int64
}

// membersNamed returns the members of a JSON object that have one of some names, or nil if the text is no valid object.
func membersNamed(object []byte, names []string) (members []member) {
	mayOccur := func(name string) bool { return bytes.Contains(object, []byte(`"`+name+`"`)) }
	if !slices.ContainsFunc(names, mayOccur) && (len(names) == 0 || !bytes.Contains(object, []byte(`\u`))) {
		return nil // most bodies need no second pass
	}
	decoder := jsontext.NewDecoder(bytes.NewBuffer(object)) // it reads a Buffer without a copy
	if token, err := decoder.ReadToken(); err != nil || token.Kind() != '{' {
		return nil
	}
	for {
		start := decoder.InputOffset()
		token, err := decoder.ReadToken()
		if err != nil {
			return nil
		}
		if token.Kind() == '}' {
			return members
		}
		name := slices.Index(names, token.String())
		value, err := decoder.ReadValue()
		if err != nil {
			return nil
		}
		if name < 0 {
			continue
		}
		word := slices.Clone([]byte(value))
		if value.Kind() == '"' {
			word, _ = jsontext.AppendUnquote(nil, value) // the decoder has checked it
		}
		members = append(members, member{name, word, start, decoder.InputOffset()})
	}
}
