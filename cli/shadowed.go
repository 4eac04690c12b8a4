package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Some built-in flags and commands keep their names, so an argument or an operation of the same name gets a prefix.
// A command line with the plain name means the built-in one, but the user is told of the prefix.

// shadowedArguments returns advice for each flag on a command line that has the name of an argument which was not given.
// The command has run, or has failed.
func (p *program) shadowedArguments(ran *cobra.Command, args []string) (advice []string) {
	given := p.callOf(ran.Name())
	if given == nil || given.cmd != ran {
		return nil
	}
	flags, _, _ := splitArgs(ran.Root(), args)
	for _, f := range given.flags {
		plain := nameOf(f.argument.Name)
		isTyped := slices.ContainsFunc(flags, func(arg string) bool { return arg == "--"+plain || strings.HasPrefix(arg, "--"+plain+"=") })
		own := ran.Flags().Lookup(plain)
		if !isTyped || len(f.texts) > 0 || plain == "help" || own != nil && isField(own) {
			continue
		}
		text := fmt.Sprintf("--%s does not set the argument %s: for that, use --%s", plain, f.argument.Name, f.name)
		if own != nil {
			text += fmt.Sprintf(" (%s sets the client's --%s without this message)", p.variableOf(own), plain)
		}
		advice = append(advice, text)
	}
	return advice
}

// shadowedOperation returns advice if a command line begins with a built-in command that has the name of an operation.
// isCall reports whether the command of that operation would accept the rest of the line.
func (p *program) shadowedOperation(root *cobra.Command, args []string) (advice string, isCall bool) {
	_, words, _ := splitArgs(root, args)
	if len(words) == 0 || p.callOf(words[0]) != nil {
		return "", false
	}
	name := words[0]
	i := slices.IndexFunc(p.calls, func(given *argumentFlags) bool { return commandName(given.op.Name()) == name })
	if i < 0 {
		return "", false
	}
	given := p.calls[i]
	advice = fmt.Sprintf("%s is a built-in command: for the operation %s, use %s", name, given.op.Name(), given.cmd.Name())
	if builtIn := commandOf(root, words); len(builtIn) == 1 && builtIn[0].HasAlias(reservedPrefix+name) {
		advice += fmt.Sprintf(" (%s is the built-in command without this message)", reservedPrefix+name)
	}
	call := slices.Clone(args)
	call[slices.Index(call, name)] = given.cmd.Name()
	return advice, given.accepts(protectNegatives(root, call))
}

// accepts reports whether a command line has only flags of the command, and all of its arguments. The command cannot be
// run afterwards.
func (g *argumentFlags) accepts(args []string) bool {
	g.escaped = true // standard input belongs to the command that runs
	if g.cmd.ParseFlags(args) != nil || g.cmd.Flags().NArg() == 0 || g.setWords(g.cmd.Flags().Args()[1:]) != nil {
		return false
	}
	_, err := g.text()
	return err == nil
}

// callOf returns the arguments of the operation whose command has a name, or nil.
func (p *program) callOf(name string) *argumentFlags {
	i := slices.IndexFunc(p.calls, func(given *argumentFlags) bool { return given.cmd.Name() == name })
	if i < 0 {
		return nil
	}
	return p.calls[i]
}

// reserveShadowing gives each built-in command that has the name of an operation its reserved name too.
func (p *program) reserveShadowing(root *cobra.Command) {
	for _, cmd := range root.Commands() {
		if cmd.GroupID == groupOperations {
			continue
		}
		shadows := slices.ContainsFunc(p.calls, func(given *argumentFlags) bool { return commandName(given.op.Name()) == cmd.Name() })
		if reserved := reservedPrefix + cmd.Name(); shadows && p.callOf(reserved) == nil {
			cmd.Aliases = append(cmd.Aliases, reserved)
		}
	}
}

// isField reports whether a flag sets a field of the operation.
func isField(f *pflag.Flag) bool {
	_, ok := f.Value.(*argumentFlag)
	return ok
}
