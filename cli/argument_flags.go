package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/cli/internal/settings"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/callargs"
	"github.com/quorate/quorate/internal/text/notation"
	"github.com/quorate/quorate/internal/text/shellword"
	"github.com/quorate/quorate/internal/types/gotype"
	"github.com/quorate/quorate/values"
)

// argumentFlags is the arguments of one operation as they are typed: as words in the order of the
// fields, or each by its flag.
type argumentFlags struct {
	cmd   *cobra.Command
	op    *quorate.Operation
	flags []*argumentFlag // one for each argument
	// object is the arguments of a transaction, which are typed as one JSON object.
	object string
	// cursor is the argument that continues a listing, or nil. It is set by placeWords.
	cursor *argumentFlag
	in     io.Reader
	// stdin is the flag --stdin.
	stdin inputFlag
	// asStrings, asJSON and escaped are the flags --string, --json and --escaped.
	asStrings, asJSON, escaped bool
}

// argumentFlag is the flag of one argument.
type argumentFlag struct {
	argument callargs.Argument
	name     string
	// alias is a second name of the flag, or "".
	alias string
	texts []string // as typed
	// convert, if not nil, returns the usual form of another spelling, such as a time for a number of milliseconds.
	convert func(text string) (string, error)
	// isSyntax, if not nil, reports whether a - among the words of the argument is a part of their syntax, and so no value.
	isSyntax func(words []string) bool
	// flagOnly is true if the argument is never typed as a word.
	flagOnly bool
	// place is the number of the argument's word, from 1; 0 if it has none. It is set by placeWords.
	place int
}

// newArgumentFlags adds a flag for each argument of an operation. If the command has another flag of
// that name, it begins with arg-.
func newArgumentFlags(cmd *cobra.Command, op *quorate.Operation, in io.Reader) *argumentFlags {
	g := &argumentFlags{cmd: cmd, op: op, in: in}
	for _, argument := range bridge.Operation(op).Signature().Arguments() {
		f := &argumentFlag{argument: argument, name: nameOf(argument.Name)}
		for f.name == "" || f.name == "help" || slices.Contains(clientFlagNames, f.name) || g.named(f.name) != nil {
			f.name = strings.TrimSuffix("arg-"+f.name, "-")
		}
		// A query has no call id, and a write no staleness. Such an argument has both names.
		if plain := nameOf(argument.Name); plain == g.unusedClientFlag() && g.named(plain) == nil {
			f.name, f.alias = plain, f.name
		}
		made := cmd.Flags().VarPF(f, f.name, "", f.usage())
		made.Annotations = map[string][]string{settings.ArgumentMark: nil}
		if argument.Type.Kind() == reflect.Bool && !argument.List {
			made.NoOptDefVal = "true"
		}
		g.flags = append(g.flags, f)
	}
	return g
}

// named returns the argument whose flag has a name or an alias, or nil.
func (g *argumentFlags) named(name string) *argumentFlag {
	i := slices.IndexFunc(g.flags, func(f *argumentFlag) bool { return name != "" && (f.name == name || f.alias == name) })
	if i < 0 {
		return nil
	}
	return g.flags[i]
}

// isTransaction reports whether the operation takes one JSON object.
func (g *argumentFlags) isTransaction() bool {
	return bridge.Operation(g.op).Signature().Arguments() == nil
}

// flag returns the flag of an argument, nil if there is none.
func (g *argumentFlags) flag(argument string) *argumentFlag {
	i := slices.IndexFunc(g.flags, func(f *argumentFlag) bool { return f.argument.Name == argument })
	if i < 0 {
		return nil
	}
	return g.flags[i]
}

// String returns what was typed.
func (f *argumentFlag) String() string { return strings.Join(f.texts, " ") }

// Set sets the argument, or adds an element if it is a list.
func (f *argumentFlag) Set(text string) error {
	if !f.argument.List {
		f.texts = nil
	}
	f.texts = append(f.texts, text)
	return nil
}

// Type returns the type for the help text.
func (f *argumentFlag) Type() string {
	word := typeWord(f.argument.Type)
	if f.unit() != 0 {
		word = "duration"
	}
	if f.argument.List {
		word += "..."
	}
	return word
}

// ParsesItself keeps package notation from reading the text first.
func (*argumentFlag) ParsesItself() {}

// timeUnits has the values of the tag unit with which a number is typed as a duration. web/ui/command.js has the same list.
var timeUnits = map[string]time.Duration{
	"ns": time.Nanosecond, "us": time.Microsecond, "µs": time.Microsecond, "ms": time.Millisecond, "s": time.Second,
}

// unit returns the unit of a number that is typed as a duration, and 0 for any other argument.
func (f *argumentFlag) unit() time.Duration {
	unit := timeUnits[f.argument.Unit]
	if unit == 0 || !slices.Contains([]string{"int", "uint", "float"}, typeWord(f.argument.Type)) {
		return 0
	}
	return unit
}

// typeWord names the type of an argument as it is typed.
func typeWord(t reflect.Type) string {
	switch own := gotype.Of(t); {
	case t == gotype.RawMessage:
		return "json"
	case own.Unmarshaler != nil && own.Unmarshaler.PrefersString():
		return "string"
	case own.Unmarshaler != nil:
		return "value"
	case own.Adapter != nil:
		return typeWord(own.Adapter.Stored)
	}
	return plainTypeWord(t)
}

// plainTypeWord is typeWord without regard to the methods of the type.
func plainTypeWord(t reflect.Type) string {
	if t.Kind() == reflect.Pointer {
		return typeWord(t.Elem())
	}
	return cmp.Or(scalarWords[gotype.StructureOf(t)], "json")
}

var scalarWords = map[gotype.Class]string{
	gotype.Bool: "bool", gotype.Int: "int", gotype.Uint: "uint", gotype.Float: "float", gotype.String: "string",
	gotype.Bytes: "bytes", gotype.Duration: "duration", gotype.Time: "time", gotype.Value: "int|string",
}

// usage returns the help text of the flag. pflag would take a word in back quotes for the type.
func (f *argumentFlag) usage() string {
	text := strings.ReplaceAll(f.argument.Doc, "`", "'")
	more := "(required)"
	switch {
	case f.argument.List:
		more = "(may be repeated)"
	case f.argument.Optional:
		more = f.shownDefault()
	}
	return strings.TrimSpace(text + " " + more)
}

// shownDefault returns the default unless it is empty, which goes without saying.
func (f *argumentFlag) shownDefault() string {
	v := f.argument.Default
	text := screen.Content(v)
	switch text {
	case "", "0", "0s", "false":
		return "(optional)"
	}
	if v.Kind() == values.KindBytes && slices.Contains([]string{"string", "bytes", "int|string"}, typeWord(f.argument.Type)) {
		text = strconv.Quote(text)
	}
	if f.unit() != 0 {
		text += f.argument.Unit
	}
	return "(default " + text + ")"
}

// word returns the name of the argument in a usage line.
func (f *argumentFlag) word() string {
	return strings.ToUpper(strings.ReplaceAll(nameOf(f.argument.Name), "-", "_"))
}

// isWord reports whether the argument has a place among the words.
func (f *argumentFlag) isWord() bool { return f.place > 0 }

// isAmong reports whether the words of a command line include the argument.
func (f *argumentFlag) isAmong(words []string) bool { return f.isWord() && f.place <= len(words) }

// isRequired reports whether a command line must give the argument.
func (f *argumentFlag) isRequired() bool { return !f.argument.Optional && !f.argument.List }

// isSwitch reports whether the argument is an option that is on or off. It has no place among the
// words.
func (f *argumentFlag) isSwitch() bool {
	return f.argument.Optional && !f.argument.List && f.argument.Type.Kind() == reflect.Bool
}

// usage returns the words after the command, in capitals.
func (g *argumentFlags) usage() string {
	if g.isTransaction() {
		return " JSON"
	}
	var text strings.Builder
	for _, f := range g.flags {
		word := f.word()
		switch {
		case !f.isWord() && f.isRequired():
			word = "--" + f.name + " " + word
		case !f.isWord():
			continue
		case f.argument.List:
			word = "[" + word + "...]"
		case f.argument.Optional:
			word = "[" + word + "]"
		}
		text.WriteString(" " + word)
	}
	return text.String()
}

// setWords sets the arguments that were typed as words, and then the argument of --stdin.
func (g *argumentFlags) setWords(words []string) error {
	if g.isTransaction() {
		return g.setObject(words)
	}
	for _, f := range g.flags {
		if len(words) == 0 || !f.isWord() {
			continue
		}
		count := 1
		if f.argument.List {
			count = len(words)
		}
		if len(f.texts) > 0 {
			return misfit(f.argument.Name, "%s is given twice, as the word %.40q and as --%s: leave one of them out",
				f.argument.Name, words[0], f.name)
		}
		f.texts, words = slices.Clone(words[:count]), words[count:]
		if err := g.refuseDash(f); err != nil {
			return err
		}
	}
	switch {
	case len(words) > 0 && g.cursor != nil:
		return misplacedCursor(g, words[0])
	case len(words) > 0:
		return settings.Unexpected(g.cmd, words[0])
	}
	return g.readArgument()
}

// setObject is setWords for a transaction. Its word is a JSON document and no value, so - is the name of standard input.
func (g *argumentFlags) setObject(words []string) (err error) {
	if g.stdin.isSet {
		words = append([]string{settings.Stdio}, words...)
	}
	switch {
	case len(words) == 0:
		return settings.Missing(g.cmd, "JSON")
	case len(words) > 1:
		return settings.Unexpected(g.cmd, words[1])
	case words[0] == settings.Stdio:
		g.object, err = g.readText()
	default:
		g.object = words[0]
	}
	return err
}

// args returns the arguments of the call.
func (g *argumentFlags) args() (args [][]byte, err error) {
	if g.isTransaction() {
		args, err = callargs.FromJSON(g.op, []byte(g.object))
	} else {
		var text [][]byte
		if text, err = g.text(); err != nil {
			return nil, err
		}
		args, err = callargs.FromText(g.op, text)
		if err == nil && (g.asStrings || g.asJSON) {
			args, err = g.typedArgs()
		}
	}
	if err != nil {
		return nil, invalidArguments(err)
	}
	return args, nil
}

// invalidArguments returns the failure of arguments that an operation does not accept.
func invalidArguments(err error) *failure.Error {
	f := failure.Usage("%v", err)
	if e, ok := errors.AsType[*quorate.Error](err); ok {
		f.Field = e.Field
	}
	return f
}

// text returns the arguments as text, by position.
func (g *argumentFlags) text() (text [][]byte, err error) {
	for _, f := range g.flags {
		switch {
		case len(f.texts) > 0 || f.argument.List:
		case f.argument.Optional:
			text = append(text, nil)
		default:
			failure := settings.Missing(g.cmd, f.word())
			failure.Field = f.argument.Name
			return nil, failure
		}
		for _, value := range f.texts {
			if value, err = f.usualForm(value); err != nil {
				return nil, err
			}
			text = append(text, []byte(value))
		}
	}
	return text, nil
}

// usualForm returns a text of the argument as callargs reads it.
func (f *argumentFlag) usualForm(text string) (_ string, err error) {
	if f.convert != nil {
		if text, err = f.convert(text); err != nil {
			return "", err
		}
	}
	if f.unit() != 0 {
		return f.inUnits(text)
	}
	return text, nil
}

// inUnits returns a duration as a number of the argument's units.
func (f *argumentFlag) inUnits(text string) (string, error) {
	name, unit := f.argument.Name, f.unit()
	d, err := notation.Duration(text)
	switch {
	case err != nil:
		return "", misfit(name, "argument %s is %.40q, not a duration such as 1m30s", name, text)
	case d%unit == 0:
		return strconv.FormatInt(int64(d/unit), 10), nil
	case typeWord(f.argument.Type) == "float":
		return strconv.FormatFloat(float64(d)/float64(unit), 'f', -1, 64), nil
	case unit == time.Millisecond && d.Abs() > unit:
		return strconv.FormatInt(d.Milliseconds(), 10), nil // a computed TTL often has a smaller fraction
	}
	return "", misfit(name, "argument %s is %.40q, not a multiple of %v", name, text, unit)
}

// misfit returns the failure of a command line with one invalid argument.
func misfit(field, format string, args ...any) *failure.Error {
	f := failure.Usage("%s", fmt.Sprintf(format, args...))
	f.Field = field
	return f
}

// acceptEscapes adds the flag --escaped, with which a suggested command can pass any text in any shell.
func (g *argumentFlags) acceptEscapes() {
	own := pflag.NewFlagSet("", pflag.ContinueOnError)
	own.BoolVar(&g.escaped, "escaped", false, "")
	settings.AddYieldingFlag(g.cmd, own.Lookup("escaped").Value, "escaped", "true", "in the arguments, +XX is the byte with this hexadecimal code, and - is a dash")
	run := g.cmd.RunE
	g.cmd.RunE = func(cmd *cobra.Command, words []string) (err error) {
		if !g.escaped {
			return run(cmd, words)
		}
		lists := [][]string{words}
		for _, f := range g.flags {
			lists = append(lists, f.texts)
		}
		for _, list := range lists {
			for i := range list {
				if list[i], err = shellword.Unescape(list[i]); err != nil {
					return failure.Usage("%v", err)
				}
			}
		}
		return run(cmd, words)
	}
}
