package cli

import (
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/internal/text/notation"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/values"
)

// builtInName is the name of the built-in service in environment variables and file names.
const builtInName = "quorate"

// findKV reports whether the service includes the key-value service, under any name. It looks for the operations
// that export, import and demo call.
func (p *program) findKV() bool {
	const key = "k"
	return p.has("SCAN", kv.Scan{}) && p.has("GET", kv.Get{Key: key}) && p.has("TTL", kv.TTL{Key: key}) &&
		p.has("PUT", kv.Put{Key: key, Value: values.Int(1)}) && p.has("INC", kv.Inc{Key: key})
}

// has reports whether the operation with a name is of the type of a sample.
func (p *program) has(name string, sample any) bool {
	call, err := p.service.Call(sample)
	return err == nil && call.Name == name
}

// namedKV reports whether the service has the name of the built-in one.
func (p *program) namedKV() bool { return p.service.Name() == kv.Service.Name() }

// kvCommands returns the commands that only the key-value service has.
func (p *program) kvCommands() []*cobra.Command {
	if !p.hasKV {
		return nil
	}
	return []*cobra.Command{p.exportCommand(), p.importCommand(), p.demoCommand()}
}

// acceptKVForms adds the spellings that only operations of the key-value service have.
func (p *program) acceptKVForms(given *argumentFlags) {
	if given.op.Name() == "SCAN" && p.has("SCAN", kv.Scan{}) {
		given.flag("limit").convert = limitOfPage
	}
	if !p.hasKV {
		return
	}
	if slices.Contains([]string{"PUT", "GETPUT", "MPUT", "CAS"}, given.op.Name()) {
		given.addTypeFlags()
	}
	switch given.op.Name() {
	case "CAS":
		if p.has("CAS", kv.Cas{Key: "k", Value: values.Int(1)}) {
			given.flag("ttl").flagOnly = true // a fourth word is a mistake
			given.flag("until").flagOnly = true
			given.flag("until").convert = timeAsMilliseconds
		}
	case "PUT", "GETPUT", "EXPIRE", "GETEX":
		if f := given.flag("until"); f != nil && f.Type() == "int" {
			f.convert = timeAsMilliseconds
		}
	case "COPY", "RENAME":
		if f := given.flag("to_db"); f != nil {
			f.flagOnly = true // a third word, such as 1, may be meant for the switch before it
		}
	case "REDIS", "REDIS_RO":
		if f := given.flag("args"); f != nil {
			f.isSyntax = takesDash
		}
	}
}

func (p *program) isDeletePrefix(given *argumentFlags) bool {
	return given.op.Name() == "DELETE_PREFIX" && p.has("DELETE_PREFIX", kv.DeletePrefix{Prefix: "k"})
}

// limitOfPage returns the limit for one call of kv.Scan. The limit of the command applies to all pages, and may be higher.
func limitOfPage(text string) (string, error) {
	if n, err := strconv.ParseInt(text, 10, 64); err == nil && n > kv.ScanMax {
		return strconv.Itoa(kv.ScanMax), nil
	}
	return text, nil
}

// timeAsMilliseconds converts a time to milliseconds since 1970, and returns a number as it is.
func timeAsMilliseconds(text string) (string, error) {
	t, err := notation.Time(text)
	if err == nil {
		return strconv.FormatInt(t.UnixMilli(), 10), nil
	}
	if _, err := strconv.ParseFloat(text, 64); err == nil {
		return text, nil
	}
	return "", misfit("until", "argument until is %.40q: give a time with a zone, such as 2030-01-01T00:00:00Z, or milliseconds since 1970", text)
}

// acceptSeveralKeys makes the command of kv.Delete call kv.MDelete for several words, as DEL of Redis does.
func (p *program) acceptSeveralKeys(given *argumentFlags, nodes *clientFlags) {
	if given.op.Name() != "DELETE" || !p.has("DELETE", kv.Delete{Key: "k"}) || !p.has("MDELETE", kv.MDelete{Keys: []kv.Key{"k"}}) {
		return
	}
	given.cmd.Use += " [KEY...]"
	given.cmd.Long += " With several keys, it is mdelete."
	deleteOne := given.cmd.RunE
	given.cmd.RunE = func(cmd *cobra.Command, words []string) error {
		if key := given.flags[0]; len(words) < 2 || len(key.texts) > 0 || given.stdin.isSet {
			return deleteOne(cmd, words)
		}
		return p.printCall(cmd, nodes, p.callOf(p.commandOf["MDELETE"]), words)
	}
}
