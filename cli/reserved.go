package cli

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/cli/internal/settings"
)

// addYielding adds the built-in commands that yield to an operation of the same name, so these are added last. A new
// built-in command belongs here: otherwise it would take the name from the operation of an existing service.
func (p *program) addYielding(root *cobra.Command) {
	p.yielded = nil
	for _, cmd := range []*cobra.Command{p.upgradeCommand(), p.migrateCommand(), p.prestopCommand(), p.openAPICommand(), p.verifyCommand(), p.rowsCommand(), p.logLevelCommand(), p.initCommand()} {
		name := cmd.Name()
		addReserved(root, cmd)
		if cmd.Name() != name {
			p.yielded = append(p.yielded, " "+name+" ", " "+cmd.Name()+" ")
		}
	}
	for _, cmd := range slices.Concat(p.kvCommands(), p.leaseCommands()) {
		addReserved(root, cmd)
	}
}

// addReserved adds a command under its reserved name, and under its own name unless that is taken.
func addReserved(root, cmd *cobra.Command) {
	taken := func(name string) bool { return hasCommand(root, name) }
	name := cmd.Name()
	reserved := reservedName(name, taken)
	if taken(name) {
		cmd.Use = reserved + strings.TrimPrefix(cmd.Use, name)
		cmd.Example = strings.ReplaceAll(cmd.Example, " "+name+" ", " "+reserved+" ")
	} else {
		cmd.Aliases = append(cmd.Aliases, reserved)
	}
	root.AddCommand(cmd)
}

// hasCommand reports whether a command has a name or an alias.
func hasCommand(root *cobra.Command, name string) bool {
	return slices.ContainsFunc(root.Commands(), func(cmd *cobra.Command) bool { return cmd.Name() == name || cmd.HasAlias(name) })
}

// reservedName returns the name of a built-in command or flag with ReservedPrefix, as often as it takes to find a free name.
func reservedName(name string, taken func(string) bool) string {
	name = settings.ReservedPrefix + name
	for taken(name) {
		name = settings.ReservedPrefix + name
	}
	return name
}

// withOwnNames returns a message of package node in which built-in commands have the names that they have in this
// program. Otherwise it would advise a call of the operation with that name.
func (p *program) withOwnNames(message string) string {
	return strings.NewReplacer(p.yielded...).Replace(message)
}
