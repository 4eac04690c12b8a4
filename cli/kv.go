package cli

import (
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/cli/internal/remote"
	"github.com/quorate/quorate/cli/internal/settings"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/text/notation"
)

// builtInName is the name of the built-in service in environment variables and file names.
const builtInName = "quorate"

// The command line knows the operations of packages kv and lease by their names and their mark. It must not import kv, which
// every program would then have to compile.
const (
	// kvName is the name of kv.Service.
	kvName = "kv"
	// scanMax is kv.ScanMax.
	scanMax = 10_000
)

// findKV reports whether the service includes the key-value service, under any name. It looks for the operations
// that export, import and demo call.
func (p *program) findKV() bool {
	return p.hasBuiltIn("SCAN") && p.hasBuiltIn("GET") && p.hasBuiltIn("TTL") && p.hasBuiltIn("PUT") && p.hasBuiltIn("INC")
}

// hasBuiltIn reports whether the service has the library's own operation of a name.
func (p *program) hasBuiltIn(name string) bool {
	op, ok := bridge.OperationIn(p.Service, name, 0)
	return ok && isBuiltIn(op, name)
}

func isBuiltIn(op *quorate.Operation, name string) bool {
	return op.Name() == name && bridge.Operation(op).BuiltIn()
}

// namedKV reports whether the service has the name of the built-in one.
func (p *program) namedKV() bool { return p.Service.Name() == kvName }

// kvCommands returns the commands of package kvcli, if the program has that option.
func (p *program) kvCommands() []*cobra.Command {
	if p.KVCommands == nil || !p.hasKV {
		return nil
	}
	return p.KVCommands(p.Process, p.table, p.commandLine)
}

// kvAdvice returns how the program gets a command that it lacks, if that is one of package kvcli; otherwise "".
func (p *program) kvAdvice(name string) string {
	if !p.hasKV || !slices.Contains([]string{"export", "import", "demo"}, strings.TrimPrefix(name, settings.ReservedPrefix)) {
		return ""
	}
	return `this program is built without it: import "github.com/quorate/quorate/cli/kvcli", and add the option as in cli.Main(service, kvcli.Option())`
}

// acceptKVForms adds the spellings that only operations of the key-value service have.
func (p *program) acceptKVForms(given *argumentFlags) {
	if f := given.flag("limit"); f != nil && isBuiltIn(given.op, "SCAN") {
		f.convert = limitOfPage
	}
	if !p.hasKV {
		return
	}
	if slices.Contains([]string{"PUT", "GETPUT", "MPUT", "CAS"}, given.op.Name()) {
		given.addTypeFlags()
	}
	switch given.op.Name() {
	case "CAS":
		if ttl, until := given.flag("ttl"), given.flag("until"); ttl != nil && until != nil && isBuiltIn(given.op, "CAS") {
			ttl.flagOnly, until.flagOnly = true, true // a fourth word is a mistake
			until.convert = timeAsMilliseconds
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

// limitOfPage returns the limit for one call of kv.Scan. The limit of the command applies to all pages, and may be higher.
func limitOfPage(text string) (string, error) {
	if n, err := strconv.ParseInt(text, 10, 64); err == nil && n > scanMax {
		return strconv.Itoa(scanMax), nil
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
func (p *program) acceptSeveralKeys(given *argumentFlags, nodes *remote.Flags) {
	if !isBuiltIn(given.op, "DELETE") || !p.hasBuiltIn("MDELETE") {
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
