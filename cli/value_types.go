package cli

import (
	"encoding/json"
	"errors"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/calls/callargs"
	"github.com/quorate/quorate/internal/text/textfile"
	"github.com/quorate/quorate/values"
)

// addTypeFlags adds the flags that say of which type the values of a key-value command are. Without them, a value that
// looks like an integer is one.
func (g *argumentFlags) addTypeFlags() {
	asString := "values are strings, even if they look like integers"
	if g.op.Name() == "CAS" {
		asString += "; give the current value with --expect"
	}
	g.addSwitch(&g.asStrings, "string", asString)
	g.addSwitch(&g.asJSON, "json", `values are JSON, such as "7" or the output of get -o json`)
}

// addSwitch adds a flag that changes how the arguments are read, unless an argument has its name.
func (g *argumentFlags) addSwitch(on *bool, name, usage string) {
	if flags := g.cmd.Flags(); flags.Lookup(name) == nil {
		flags.BoolVar(on, name, false, usage)
		flags.Lookup(name).Annotations = map[string][]string{argumentMark: nil}
	}
}

// typedArgs returns the arguments of a call with --string or --json. Their text must be valid.
func (g *argumentFlags) typedArgs() ([][]byte, error) {
	if g.asStrings && g.asJSON {
		return nil, errors.New("use either --string or --json")
	}
	object := make(map[string]any)
	for _, f := range g.flags {
		var list []json.RawMessage
		for i, text := range f.texts {
			isKey := f.argument.List && i%2 == 0 // of mput
			switch {
			case typeWord(f.argument.Type) != "int|string":
				text, _ = f.usualForm(text) // it is valid
				list = append(list, callargs.AppendTextJSON(nil, f.argument.Type, text))
			case g.asStrings || isKey:
				list = append(list, jsonOf(values.Bytes(text)))
			default:
				value, err := valueOfJSON(text)
				if err != nil {
					return nil, quorate.Errorf(quorate.CodeInvalid, `with --json, %s must be an integer, a string in double quotes, or the output of get -o json, but is %.40q`, f.argument.Name, text)
				}
				list = append(list, jsonOf(value))
			}
		}
		if f.argument.List {
			object[f.argument.Name] = list
		} else if list != nil {
			object[f.argument.Name] = list[0]
		}
	}
	body, err := json.Marshal(object)
	if err != nil {
		return nil, err
	}
	return callargs.FromJSON(g.op, body)
}

// valueOfJSON returns the value that a text is, or that a reply in JSON contains.
func valueOfJSON(text string) (value quorate.Value, err error) {
	raw, err := textfile.Decode([]byte(text))
	if err != nil {
		return value, err
	}
	var reply struct{ Value, Revision json.RawMessage }
	if json.Unmarshal(raw, &reply) == nil && reply.Revision != nil { // an error has a value too, but no revision
		raw = reply.Value
	}
	err = json.Unmarshal(raw, &value)
	return value, err
}
