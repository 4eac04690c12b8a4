package cli

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Some built-in flags and commands keep their names, so an argument or an operation of the same name gets a prefix, and the
// built-in one gets a second name with reservedPrefix. A command line in which the plain name could mean either one is refused.

// clientFlagNames has the flags of the client that keep their names beside an argument. A new flag yields instead: see
// addYieldingFlag.
var clientFlagNames = []string{"addr", "timeout", "output", "secret-file", "tls-ca", "username", "password-file", "id", "stale"}

// reserveClientFlags makes the command of an operation accept the flags of the client under their reserved names too.
func (g *argumentFlags) reserveClientFlags() {
	g.cmd.Flags().SetNormalizeFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		if strings.HasPrefix(name, reservedPrefix) {
			if i := slices.IndexFunc(clientFlagNames, func(plain string) bool { return g.reservedFlag(plain) == name }); i >= 0 {
				name = clientFlagNames[i]
			}
		}
		return pflag.NormalizedName(name)
	})
	// A value that is meant for the argument often does not even parse as the client's flag.
	g.cmd.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		if bad, ok := errors.AsType[*pflag.InvalidValueError](err); ok && g.shadowedBy(bad.GetFlag().Name) != nil {
			return usage("%v; %s", badFlag(cmd, err), g.spellings(bad.GetFlag().Name))
		}
		if unknown, ok := errors.AsType[*pflag.NotExistError](err); ok && g.shadowedBy(unknown.GetSpecifiedName()) != nil {
			return usage("%v; %s", err, g.spellings(unknown.GetSpecifiedName()))
		}
		return badFlag(cmd, err)
	})
}

// reservedFlag returns the reserved name of a flag of the client.
func (g *argumentFlags) reservedFlag(plain string) string {
	return reservedName(plain, func(name string) bool {
		return slices.ContainsFunc(g.flags, func(f *argumentFlag) bool { return f.name == name })
	})
}

// shadowedBy returns the argument that has the name of a flag of the client, or nil.
func (g *argumentFlags) shadowedBy(plain string) *argumentFlag {
	i := slices.IndexFunc(g.flags, func(f *argumentFlag) bool { return nameOf(f.argument.Name) == plain })
	if i < 0 || !slices.Contains(clientFlagNames, plain) {
		return nil
	}
	return g.flags[i]
}

// clientName returns the name of a flag of the client that is never refused as ambiguous.
func (g *argumentFlags) clientName(plain string) string {
	if g.shadowedBy(plain) == nil {
		return plain
	}
	return g.reservedFlag(plain)
}

// spellings names the unambiguous flags for a name that an argument shares with a flag of the client.
func (g *argumentFlags) spellings(plain string) string {
	f := g.shadowedBy(plain)
	text := fmt.Sprintf("for the argument %s, use --%s", f.argument.Name, f.name)
	if g.cmd.Flags().Lookup(plain) != nil { // a query has no --id, and a write no --stale
		text += ", and for the client's flag, --" + g.reservedFlag(plain)
	}
	return text
}

// refuseShadowedFlags fails if a command line has the plain name of an argument that it does not give. If it gives the argument,
// the plain name can only mean the flag of the client.
func (g *argumentFlags) refuseShadowedFlags(args, words []string) error {
	flags, _, _ := splitArgs(g.cmd.Root(), args)
	for i := 0; i < len(flags); i++ {
		typed, _, _ := strings.Cut(flags[i], "=")
		plain := strings.TrimPrefix(typed, "--")
		if f := g.shadowedBy(plain); f != nil && len(f.texts) == 0 && !f.isAmong(words) {
			return misfit(f.argument.Name, "%s is ambiguous: %s", typed, g.spellings(plain))
		}
		if takesValue([]*cobra.Command{g.cmd}, flags[i]) {
			i++
		}
	}
	return nil
}

// shadowedOperation names the unambiguous commands if a command line begins with a built-in command that has the name of an
// operation. isCall reports whether the command of that operation would accept the rest of the line.
func (p *program) shadowedOperation(root *cobra.Command, args []string) (spellings string, isCall bool) {
	_, words, _ := splitArgs(root, args)
	if len(words) == 0 || p.callOf(words[0]) != nil {
		return "", false
	}
	name := words[0]
	given := p.operationNamed(name)
	if given == nil {
		return "", false
	}
	spellings = fmt.Sprintf("%s is ambiguous: for the operation %s, use %s", name, given.op.Name(), given.cmd.Name())
	if builtIn := commandOf(root, words); len(builtIn) == 1 && len(builtIn[0].Aliases) > 0 {
		spellings += ", and for the built-in command, " + builtIn[0].Aliases[0]
	}
	call := slices.Clone(args)
	call[slices.Index(call, name)] = given.cmd.Name()
	return spellings, given.accepts(protectNegatives(root, call))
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

// operationNamed is callOf for the name that the command would have without a prefix.
func (p *program) operationNamed(name string) *argumentFlags {
	i := slices.IndexFunc(p.calls, func(given *argumentFlags) bool { return commandName(given.op.Name()) == name })
	if i < 0 {
		return nil
	}
	return p.calls[i]
}

// reserveShadowing gives each built-in command that has the name of an operation its reserved name too.
func (p *program) reserveShadowing(root *cobra.Command) {
	// Otherwise cobra adds these two commands only when it runs.
	if p.operationNamed("help") != nil {
		root.InitDefaultHelpCmd()
	}
	if p.operationNamed("completion") != nil {
		root.InitDefaultCompletionCmd()
	}
	for _, cmd := range root.Commands() {
		if cmd.GroupID != groupOperations && p.operationNamed(cmd.Name()) != nil {
			cmd.Aliases = append(cmd.Aliases, reservedName(cmd.Name(), func(name string) bool { return p.callOf(name) != nil }))
		}
	}
}
