package cli

import (
	"errors"
	"io"
	"slices"
	"strings"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/settings"
	"github.com/quorate/quorate/internal/calls/callargs"
	"github.com/quorate/quorate/internal/text/textfile"
	"github.com/quorate/quorate/internal/types/gotype"
)

// Only the flag --stdin makes an argument come from standard input. A script may pass any text as a value, and a value that
// read the input would take the remaining lines from the loop of that script.

// valueBytesMax bounds a value that is read from standard input. It is above the limit of a call, whose error has the size.
const valueBytesMax = 2 * quorate.SizeLimitMax

// jsonInputBytesMax is valueBytesMax for JSON.
const jsonInputBytesMax = callargs.JSONBytesMax * (quorate.SizeLimitMax / quorate.ArgsBytesMax)

// inputFlag is the flag --stdin, whose value names an argument.
type inputFlag struct {
	given *argumentFlags
	// name is the name of the flag itself, which yields to an argument.
	name  string
	isSet bool
	// argument is what the flag reads; nil for a transaction. It has its default even if the flag is not set.
	argument *argumentFlag
}

// acceptInput adds the flag --stdin, if the operation has arguments.
func (g *argumentFlags) acceptInput() {
	g.stdin = inputFlag{given: g, argument: g.usualInput()}
	switch {
	case g.isTransaction():
		g.stdin.name = settings.AddYieldingFlag(g.cmd, &g.stdin, "stdin", "true", "read JSON from standard input")
	case g.stdin.argument != nil:
		g.stdin.name = settings.AddYieldingFlag(g.cmd, &g.stdin, "stdin", g.stdin.argument.name, "read this argument, or the last element of this list, from standard input")
	}
}

// usualInput returns the argument that --stdin reads by default: the first that holds a value, else the last required one,
// else the last. The choice depends only on the operation, and never on the command line.
func (g *argumentFlags) usualInput() (usual *argumentFlag) {
	for _, f := range g.flags {
		if f.holdsValue() {
			return f
		}
		if usual == nil || f.isRequired() || !usual.isRequired() {
			usual = f
		}
	}
	return usual
}

// String implements pflag.Value.
func (*inputFlag) String() string { return "" }

// Type implements pflag.Value.
func (i *inputFlag) Type() string {
	if i.argument == nil {
		return "bool"
	}
	return "argument"
}

// Set implements pflag.Value.
func (i *inputFlag) Set(name string) error {
	switch f := i.given.named(name); {
	case i.isSet:
		return errors.New("only one argument can be read from standard input")
	case f != nil:
		i.argument = f
	case i.argument != nil:
		return errors.New("must name the flag of an argument, such as " + i.argument.name)
	case name != "true":
		return errors.New("the flag takes no value")
	}
	i.isSet = true
	return nil
}

// reads reports whether standard input supplies an argument.
func (i *inputFlag) reads(f *argumentFlag) bool { return i.isSet && i.argument == f }

// holdsValue reports whether the argument takes arbitrary data, unlike a key, a name or a number.
func (f *argumentFlag) holdsValue() bool {
	word := typeWord(f.argument.Type)
	if own := gotype.Of(f.argument.Type); own.Unmarshaler != nil && own.Adapter == nil || word == "value" {
		word = plainTypeWord(f.argument.Type)
	}
	return word == "int|string" || word == "bytes" || word == "json"
}

// refuseDash fails if a - among the words of an argument could mean standard input as well as itself.
func (g *argumentFlags) refuseDash(f *argumentFlag) error {
	if g.escaped || !f.holdsValue() || !slices.Contains(f.texts, settings.Stdio) || f.isSyntax != nil && f.isSyntax(f.texts) {
		return nil
	}
	input, literal := "--"+g.stdin.name, "write --"+f.name+"=-"
	if f != g.usualInput() {
		input += "=" + f.name
	}
	if f.argument.List {
		input += ", which reads the last word"
		literal += ", and give the other words with --" + f.name + " too"
	}
	return misfit(f.argument.Name, "- is ambiguous as %s: for standard input, replace it with %s; for a dash, %s", f.word(), input, literal)
}

// readArgument sets the argument of --stdin. It keeps all bytes, including a newline at the end.
func (g *argumentFlags) readArgument() error {
	f := g.stdin.argument
	switch {
	case !g.stdin.isSet:
		return nil
	case len(f.texts) > 0 && !f.argument.List:
		return misfit(f.argument.Name, "%s is given twice, as --%s and by --%s: leave one of them out", f.argument.Name, f.name, g.stdin.name)
	case g.asJSON || typeWord(f.argument.Type) == "json":
		text, err := g.readText()
		f.texts = append(f.texts, text)
		return err
	}
	content, err := readLimited(g.in, "standard input", g.inputBytesMax())
	f.texts = append(f.texts, string(content))
	return err
}

// dashCommands has the Redis commands in which - is the lowest member of a sorted set, or the lowest id of a stream.
const dashCommands = "ZLEXCOUNT ZRANGE ZRANGEBYLEX ZRANGESTORE ZREMRANGEBYLEX ZREVRANGEBYLEX XPENDING XRANGE XREVRANGE"

// takesDash reports whether the words are a Redis command of dashCommands. None of those commands takes a value.
func takesDash(words []string) bool {
	return slices.Contains(strings.Fields(dashCommands), strings.ToUpper(words[0]))
}

// inputBytesMax returns the limit of an argument from standard input or from a file.
func (g *argumentFlags) inputBytesMax() int {
	isJSON := func(f *argumentFlag) bool { return typeWord(f.argument.Type) == "json" }
	if g.isTransaction() || g.asJSON || slices.ContainsFunc(g.flags, isJSON) {
		return jsonInputBytesMax
	}
	return valueBytesMax
}

// readText returns standard input that is parsed, such as JSON, and so is decoded. A value that is stored stays exact.
func (g *argumentFlags) readText() (string, error) {
	content, err := readLimited(g.in, "standard input", g.inputBytesMax())
	if err != nil {
		return "", err
	}
	if content, err = textfile.Decode(content); err != nil {
		return "", failure.Usage("%v", err)
	}
	return string(content), nil
}

// readLimited returns the input for one call.
func readLimited(in io.Reader, name string, limit int) ([]byte, error) {
	text, err := io.ReadAll(io.LimitReader(in, int64(limit)+1))
	switch {
	case err != nil:
		return nil, failure.New("read %s: %v", name, err)
	case len(text) > limit:
		return nil, failure.Usage("%s has more than %d bytes, the limit of one call", name, limit)
	}
	return text, nil
}
