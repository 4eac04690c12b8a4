package cli

import (
	"encoding/json"
	"errors"
	"fmt"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/cli/internal/settings"
	"github.com/quorate/quorate/internal/calls/callargs"
	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/values"
)

// addTypeFlags adds the flags that say of which type the values of a key-value command are. Without them, a value that
// looks like an integer is one.
func (g *argumentFlags) addTypeFlags() {
	g.addSwitch(&g.asStrings, "string", "values are strings, even if they look like integers")
	g.addSwitch(&g.asJSON, "json", `values are JSON, such as "7" or the output of get -o json`)
}

// addSwitch adds a flag that changes how the arguments are read, unless an argument has its name.
func (g *argumentFlags) addSwitch(on *bool, name, usage string) {
	if flags := g.cmd.Flags(); flags.Lookup(name) == nil {
		flags.BoolVar(on, name, false, usage)
		flags.Lookup(name).Annotations = map[string][]string{settings.ArgumentMark: nil}
	}
}

// typedArgs returns the arguments of a call with --string or --json. Their text must be valid.
func (g *argumentFlags) typedArgs() (_ [][]byte, err error) {
	if g.asStrings && g.asJSON {
		return nil, errors.New("use either --string or --json")
	}
	body := []byte{'{'}
	for _, f := range g.flags {
		if len(f.texts) == 0 {
			continue
		}
		body = append(append(body, screen.JSONOf(values.Bytes(f.argument.Name))...), ':')
		if f.argument.List {
			body = append(body, '[')
		}
		for i, text := range f.texts {
			isKey := f.argument.List && i%2 == 0 // of mput
			if body, err = appendTyped(body, f, text, g.asStrings || isKey); err != nil {
				return nil, err
			}
			body = append(body, ',')
		}
		if f.argument.List {
			body = append(body[:len(body)-1], "],"...)
		}
	}
	return callargs.FromJSON(g.op, append(body[:len(body)-1], '}'))
}

// appendTyped appends one text of an argument as JSON.
func appendTyped(dst []byte, f *argumentFlag, text string, asString bool) (_ []byte, err error) {
	if typeWord(f.argument.Type) != "int|string" {
		text, err = f.usualForm(text)
		return args.AppendTextJSON(dst, f.argument.Type, f.argument.Quoted, text), err
	}
	value := values.Bytes(text)
	if !asString {
		if value, err = valueOfJSON(text); err != nil {
			return nil, fmt.Errorf("with --json, %s must be an integer, a string in double quotes, or the output of get -o json, but is %.40q", f.argument.Name, text)
		}
	}
	if err := checkValueSize(screen.Content(value)); err != nil {
		return nil, err
	}
	return value.AppendJSON(dst)
}

// checkValueSize refuses a value that no node accepts, before its JSON takes up to six times as much memory.
func checkValueSize(value string) error {
	if len(value) > quorate.SizeLimitMax {
		return failure.Usage("a value of %d bytes is over the limit of %d: store it in chunks", len(value), quorate.SizeLimitMax)
	}
	return nil
}

// valueOfJSON returns the value that a text is, or that a reply in JSON contains.
func valueOfJSON(text string) (value quorate.Value, err error) {
	raw := []byte(text)
	var reply struct{ Value, Revision json.RawMessage }
	if json.Unmarshal(raw, &reply) == nil && reply.Revision != nil { // an error has a value too, but no revision
		raw = reply.Value
	}
	err = json.Unmarshal(raw, &value)
	return value, err
}
