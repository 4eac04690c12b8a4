package cli

import (
	"cmp"
	"reflect"
	"slices"
	"strings"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/callargs"
	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/internal/types/gotype"
	"github.com/quorate/quorate/internal/types/jsonwire"
	"github.com/quorate/quorate/values"
)

// exampleOperation returns the first operation whose example needs no JSON, or else the first one.
func (p *program) exampleOperation() *quorate.Operation {
	operations := p.Service.Operations()
	for i := range operations {
		op := &operations[i]
		if bridge.Operation(op).Signature().Arguments() != nil && !slices.ContainsFunc(exampleOf(op), isJSON) {
			return op
		}
	}
	return &operations[0]
}

// example shows how to type an operation: with words and, if there are any, with flags.
func (p *program) example(op *quorate.Operation, given *argumentFlags, command string) string {
	if given.isTransaction() {
		call := p.exampleOperation()
		body := callargs.JSONFromText(call, exampleOf(call))
		return "  " + screen.TypedExample(command, `{"then":[{"`+strings.ToLower(call.Name())+`":`+string(body)+"}]}")
	}
	withWords, withFlags := given.examples(command)
	if withWords == withFlags {
		return "  " + withWords
	}
	return "  " + withWords + "\n  " + withFlags
}

// examples returns a command with the arguments of exampleOf: with as many words as possible, and with flags only.
func (g *argumentFlags) examples(command string) (withWords, withFlags string) {
	withWords, withFlags = command, command
	for i, word := range exampleOf(g.op) {
		f := g.flags[i]
		if f.unit() != 0 {
			word += f.argument.Unit
		}
		asFlag := " --" + f.name
		if f.Type() != "bool" {
			asFlag = screen.TypedExample(asFlag, word)
		}
		withFlags += asFlag
		if f.isWord() {
			withWords = screen.TypedExample(withWords, word)
		} else {
			withWords += asFlag
		}
	}
	return withWords, withFlags
}

// exampleOf returns arguments that an operation takes: the required ones, a string being the name
// of its field.
func exampleOf(op *quorate.Operation) (words []string) {
	arguments := bridge.Operation(op).Signature().Arguments()
	last := -1
	for i, a := range arguments {
		if !a.Optional && !a.List {
			last = i
		}
	}
	if len(arguments) > 0 && last == len(arguments)-2 && arguments[last+1].List {
		last++
	}
	for _, a := range arguments[:last+1] {
		words = append(words, exampleWord(nameOf(a.Name), a.Type))
	}
	return slices.Clip(words)
}

func isJSON(word string) bool { return strings.HasPrefix(word, "{") || strings.HasPrefix(word, "[") }

// exampleWord returns a value of a type as text, which is JSON for one with parts.
func exampleWord(name string, t reflect.Type) string {
	switch own := gotype.Of(t); {
	case t.Kind() == reflect.Pointer:
		return exampleWord(name, t.Elem())
	case t == gotype.RawMessage:
		return "{}"
	case own.Readable():
		zero, _ := values.Show(reflect.Zero(t).Interface()) // the only value that is known
		return cmp.Or(screen.Content(zero), name)
	case own.Unmarshaler != nil && own.Unmarshaler.IsText():
		return name
	case own.Adapter != nil:
		return exampleWord(name, own.Adapter.Stored)
	}
	switch gotype.ClassOf(t) {
	case gotype.String, gotype.Bytes:
		return name
	case gotype.Bool:
		return "true"
	case gotype.Duration:
		return "90s"
	case gotype.Time:
		return "2006-01-02T15:04:05Z"
	case gotype.Map:
		return "{}"
	case gotype.Slice:
		return "[" + exampleJSON(name, t.Elem(), false) + "]"
	case gotype.Array, gotype.ByteArray:
		return "[" + strings.Join(slices.Repeat([]string{exampleJSON(name, t.Elem(), false)}, t.Len()), ",") + "]"
	case gotype.Struct:
		return exampleObject(t)
	}
	return "1"
}

func exampleJSON(name string, t reflect.Type, quoted bool) string {
	return string(args.AppendTextJSON(nil, t, quoted, exampleWord(name, t)))
}

// exampleObject returns a struct with the fields that are required.
func exampleObject(t reflect.Type) string {
	var members []string
	for _, f := range jsonwire.Fields(t) {
		if !mayBeLeftOut(f) {
			members = append(members, string(screen.JSONOf(values.Bytes(f.JSON)))+":"+exampleJSON(nameOf(f.JSON), f.Type, f.Quoted))
		}
	}
	return "{" + strings.Join(members, ",") + "}"
}

// mayBeLeftOut reports whether a field has a default or can be empty.
func mayBeLeftOut(f jsonwire.Field) bool {
	_, preset := f.Tag.Lookup("default")
	switch f.Type.Kind() {
	case reflect.Pointer, reflect.Map:
		return true
	case reflect.Slice:
		return preset || typeWord(f.Type) == "json"
	}
	return preset
}
