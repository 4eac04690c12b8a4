package cli

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/web"
)

// commandLine describes the commands of the operations for the dashboard. They end with flags.
func (p *program) commandLine(flags string) *web.CommandLine {
	line := &web.CommandLine{Program: p.Typed(), Flags: flags, Commands: make(map[string]web.Command)}
	line.Renamed = make(map[string]string)
	for names := range slices.Chunk(p.yielded, 2) {
		line.Renamed[strings.TrimSpace(names[0])] = strings.TrimSpace(names[1])
	}
	operations := p.Service.Operations()
	for i := range operations {
		op := &operations[i]
		command := web.Command{Name: p.commandOf[op.Name()]}
		given := newArgumentFlags(new(cobra.Command), op, nil)
		if !given.isTransaction() {
			command.Arguments = []web.Argument{}
		}
		for _, f := range given.flags {
			command.Arguments = append(command.Arguments, web.Argument{Field: f.argument.Name, Flag: f.name, Unit: f.argument.Unit, List: f.argument.List})
		}
		line.Commands[op.Name()] = command
	}
	return line
}
