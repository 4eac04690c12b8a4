package cli

import (
	"context"
	"errors"
	"flag"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/process"
	"github.com/quorate/quorate/cli/internal/remote"
	"github.com/quorate/quorate/cli/internal/settings"
)

// Invocation is what the user has given to a command of your own.
type Invocation struct {
	// Args is the words after the name of the command, without the flags.
	Args []string
	// In is standard input. Out is standard output, for data, and Log is standard error, for messages.
	In       io.Reader
	Out, Log io.Writer
}

// Command adds a command of your own that calls a running cluster, such as an import from a file.
//
// usage is the command's name and its words, as in "load FILE [TAG...]". A word in brackets is optional, and a last word with ... may be
// repeated. A command line with too few or too many words is refused before run is called. doc is the help, whose first sentence
// appears in the list of commands. flags may be nil.
//
// The command also has the flags and variables that reach a cluster, such as --addr and --secret-file. If one of your flags has
// such a name, the built-in flag gets the prefix quorate-. cluster is a client of package client that is configured by those flags.
// --timeout bounds each call whose context has no deadline. ctx ends at an interrupt.
//
// If run returns an error, the program prints it. The exit code is that of the quorate.Error in its chain, or else 1.
//
// The program refuses to start if an operation or a built-in command has the name. Commands that yield to an operation, such as
// import, yield to your command too.
func Command(usage, doc string, flags *flag.FlagSet, run func(ctx context.Context, cluster quorate.Executor, given Invocation) error) Option {
	return newOption(func(p *program) { p.ownCommands = append(p.ownCommands, ownCommand{usage, doc, flags, run}) })
}

// ownCommand is the arguments of Command.
type ownCommand struct {
	usage, doc string
	flags      *flag.FlagSet
	run        func(context.Context, quorate.Executor, Invocation) error
}

// addOwnCommands adds the commands of the option Command, and returns the failure for one that cannot be added.
func (p *program) addOwnCommands(root *cobra.Command) *failure.Error {
	for _, own := range p.ownCommands {
		name, _, _ := strings.Cut(own.usage, " ")
		var reason string
		switch {
		case !ownName.MatchString(name) || strings.HasPrefix(name, settings.ReservedPrefix):
			reason = "begin with a name of letters, digits and dashes, as in \"load FILE\", and without the prefix " + settings.ReservedPrefix
		case name == "help" || name == "completion" || hasCommand(root, name):
			reason = "an operation or another command has that name; choose another name"
		case own.run == nil:
			reason = "the function is nil"
		case own.flags != nil && own.flags.Lookup("help") != nil:
			reason = "the flag --help is built in"
		default:
			root.AddCommand(p.ownCommand(own))
			continue
		}
		return failure.Usage("invalid command %q in cli.Command: %s", own.usage, reason)
	}
	return nil
}

func (p *program) ownCommand(own ownCommand) *cobra.Command {
	nodes := p.NewClientFlags()
	cmd := &cobra.Command{
		Use: own.usage, GroupID: process.GroupOwn, Short: firstSentence(own.doc), Long: own.doc,
		Args: wordsOfUsage,
		RunE: func(cmd *cobra.Command, words []string) error {
			s, err := nodes.Open(cmd.Context())
			if err != nil {
				return err
			}
			defer s.Close()
			if err := own.run(s.Context, s.Client, Invocation{Args: words, In: p.In, Out: p.Out, Log: p.Log}); err != nil {
				return ownFailure(s, err)
			}
			return nil
		},
	}
	flags := cmd.Flags()
	flags.SortFlags = false // the program's flags first
	if own.flags != nil {
		own.flags.VisitAll(func(declared *flag.Flag) {
			f := pflag.PFlagFromGoFlag(declared)
			f.Annotations = map[string][]string{settings.ArgumentMark: nil}
			if f.Shorthand == "h" { // it asks for help
				f.Shorthand = ""
			}
			flags.AddFlag(f)
		})
	}
	var client cobra.Command
	nodes.AddTo(&client)
	client.Flags().Lookup("timeout").Usage = "time limit of each call"
	client.Flags().VisitAll(func(f *pflag.Flag) {
		if f.Name == "output" { // the command prints what it likes
			return
		}
		if flags.Lookup(f.Name) != nil {
			f.Name = reservedName(f.Name, func(name string) bool { return flags.Lookup(name) != nil })
		}
		flags.AddFlag(f)
	})
	return cmd
}

// wordsOfUsage is the cobra.PositionalArgs of a command whose usage line declares its words.
func wordsOfUsage(cmd *cobra.Command, words []string) error {
	declared := strings.Fields(cmd.Use)[1:]
	required := slices.DeleteFunc(slices.Clone(declared), func(word string) bool { return strings.HasPrefix(word, "[") })
	switch {
	case len(words) < len(required):
		return settings.Missing(cmd, strings.TrimSuffix(required[len(words)], "..."))
	case len(words) > len(declared) && !strings.Contains(cmd.Use, "..."):
		return settings.Unexpected(cmd, words[len(declared)])
	}
	return nil
}

// ownFailure returns the failure for the error of a command of the program.
func ownFailure(s *remote.Session, err error) *failure.Error {
	e, isOfCall := errors.AsType[*quorate.Error](err)
	hasNoNode := s.Context.Err() != nil && s.Interrupt.Err() == nil
	if hasNoNode || isOfCall && failure.IsTemporary(e.Code) && !e.OutcomeUnknown && s.Interrupt.Err() == nil {
		if f := s.Unserved(); f != nil {
			return f
		}
	}
	if !isOfCall {
		return failure.New("%v", err)
	}
	f := failure.OfCall(e, true)
	f.Message = err.Error()
	if !f.MayHaveBeenApplied() {
		f.Outcome = "" // earlier calls of the command may have been applied
	}
	return f
}
