package cli

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/process"
	"github.com/quorate/quorate/cli/internal/settings"
)

// Some built-in flags and commands keep their names, so an argument or an operation of the same name gets a prefix, and the
// built-in one gets a second name with ReservedPrefix. A command line in which the plain name could mean either one is refused.

// clientFlagNames has the flags of the client that keep their names beside an argument. A new flag yields instead: see
// AddYieldingFlag.
var clientFlagNames = []string{"addr", "timeout", "output", "secret-file", "tls-ca", "username", "password-file", "id", "stale"}

// unusedClientFlag returns the name in clientFlagNames that the client does not use for the operation.
func (g *argumentFlags) unusedClientFlag() string {
	if g.op.Writes() {
		return "stale"
	}
	return "id"
}

// isClientFlag reports whether a name belongs to a flag of the client in the command of the operation.
func (g *argumentFlags) isClientFlag(name string) bool {
	return slices.Contains(clientFlagNames, name) && name != g.unusedClientFlag()
}

// reserveClientFlags makes the command of an operation accept the flags of the client under their reserved names too, and the
// arguments under their aliases.
func (g *argumentFlags) reserveClientFlags() {
	g.cmd.Flags().SetNormalizeFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		if f := g.named(name); f != nil {
			return pflag.NormalizedName(f.name)
		}
		if strings.HasPrefix(name, settings.ReservedPrefix) {
			isReserved := func(plain string) bool { return g.isClientFlag(plain) && g.reservedFlag(plain) == name }
			if i := slices.IndexFunc(clientFlagNames, isReserved); i >= 0 {
				name = clientFlagNames[i]
			}
		}
		return pflag.NormalizedName(name)
	})
	// A value that is meant for the argument often does not even parse as the client's flag.
	g.cmd.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		if bad, ok := errors.AsType[*pflag.InvalidValueError](err); ok && g.shadowedBy(bad.GetFlag().Name) != nil {
			return failure.Usage("%v; %s", settings.BadFlag(cmd, err), g.spellings(bad.GetFlag().Name))
		}
		return settings.BadFlag(cmd, err)
	})
}

// reservedFlag returns the reserved name of a flag of the client.
func (g *argumentFlags) reservedFlag(plain string) string {
	return reservedName(plain, func(name string) bool { return g.named(name) != nil })
}

// shadowedBy returns the argument that has the name of a flag of the client, or nil.
func (g *argumentFlags) shadowedBy(plain string) *argumentFlag {
	i := slices.IndexFunc(g.flags, func(f *argumentFlag) bool { return nameOf(f.argument.Name) == plain })
	if i < 0 || !g.isClientFlag(plain) {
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
	return fmt.Sprintf("for the argument %s, use --%s, and for the client's flag, --%s", f.argument.Name, f.name, g.reservedFlag(plain))
}

// refuseShadowedFlags fails if a command line has the plain name of an argument that it does not give. If it gives the argument,
// the plain name can only mean the flag of the client. The name never falls to the argument: with an unset variable,
// cancel $ORDER --id retry-1 would cancel the order retry-1.
func (g *argumentFlags) refuseShadowedFlags(args, words []string) error {
	flags, _, _ := splitArgs(g.cmd.Root(), args)
	for i := 0; i < len(flags); i++ {
		typed, _, _ := strings.Cut(flags[i], "=")
		plain := strings.TrimPrefix(typed, "--")
		if f := g.shadowedBy(plain); f != nil && len(f.texts) == 0 && !f.isAmong(words) && !g.stdin.reads(f) {
			return misfit(f.argument.Name, "%s is ambiguous: %s", typed, g.spellings(plain))
		}
		if takesValue([]*cobra.Command{g.cmd}, flags[i]) {
			i++
		}
	}
	return nil
}

// resolveShadowed decides a command line that begins with a built-in command which has the name of an operation. It returns the
// line for the operation's command if only that command accepts it, and a failure if both may. Otherwise the line is for the
// built-in command, and spellings names the unambiguous commands. The operation's command cannot be run afterwards.
func (p *program) resolveShadowed(root *cobra.Command, args []string) (call []string, spellings string, _ *failure.Error) {
	_, words, _ := splitArgs(root, args)
	if len(words) == 0 || p.callOf(words[0]) != nil {
		return nil, "", nil
	}
	name := words[0]
	given, builtIn := p.operationNamed(name), commandOf(root, words)
	if given == nil {
		return nil, "", nil
	}
	spellings = fmt.Sprintf("%s is ambiguous: for the operation %s, use %s", name, given.op.Name(), given.cmd.Name())
	if len(builtIn) == 1 && len(builtIn[0].Aliases) > 0 {
		spellings += ", and for the built-in command, " + builtIn[0].Aliases[0]
	}
	call = slices.Clone(args)
	call[slices.Index(call, name)] = given.cmd.Name()
	switch {
	case !given.accepts(protectNegatives(root, call)):
		return nil, spellings, nil
	// A mistyped built-in command, such as recover n2 without its --lost, must never change data.
	case !given.op.Writes() && len(builtIn) == 1 && given.isForeignTo(builtIn[0]):
		return call, "", nil
	}
	return nil, "", failure.Usage("%s", spellings)
}

// isForeignTo reports whether the line that the operation has accepted has an argument that a built-in command cannot take.
func (g *argumentFlags) isForeignTo(builtIn *cobra.Command) bool {
	takesWords := builtIn.HasSubCommands() || builtIn.Use != builtIn.Name()
	if hasWords := g.cmd.Flags().NArg() > 1; hasWords && !takesWords {
		return true
	}
	return !builtIn.HasSubCommands() && slices.ContainsFunc(g.flags, func(f *argumentFlag) bool {
		return g.cmd.Flags().Changed(f.name) && builtIn.Flags().Lookup(f.name) == nil
	})
}

// accepts reports whether a command line has only flags of the command, and all of its arguments. The command cannot be
// run afterwards.
func (g *argumentFlags) accepts(args []string) bool {
	g.in = strings.NewReader("") // standard input belongs to the command that runs
	if g.cmd.ParseFlags(args) != nil || g.cmd.Flags().NArg() == 0 {
		return false
	}
	g.escaped = true // a dash is a word like any other
	g.placeWords()
	if g.setWords(g.cmd.Flags().Args()[1:]) != nil {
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
		if cmd.GroupID != process.GroupOperations && p.operationNamed(cmd.Name()) != nil {
			cmd.Aliases = append(cmd.Aliases, reservedName(cmd.Name(), func(name string) bool { return p.callOf(name) != nil }))
		}
	}
}
