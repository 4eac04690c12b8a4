package cli

import (
	"github.com/spf13/cobra"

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

// namedKV reports whether the service has the name of the built-in one. Release 6dd6c22 took each such service for
// the built-in one, so it keeps its commands, its variables and its directory.
func (p *program) namedKV() bool { return p.service.Name() == kv.Service.Name() }

// kvCommands returns the commands that only the key-value service has. A service that only has its name
// keeps them, hidden.
func (p *program) kvCommands() []*cobra.Command {
	if !p.hasKV && !p.namedKV() {
		return nil
	}
	commands := []*cobra.Command{p.exportCommand(), p.importCommand(), p.demoCommand()}
	for _, cmd := range commands {
		cmd.Hidden = !p.hasKV
	}
	return commands
}
