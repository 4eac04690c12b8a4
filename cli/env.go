package cli

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quorate/quorate/internal/text/notation"
)

// An environment variable outlives the command that it was set for, and the job of lock inherits it. So variables configure
// only what is the same for all commands: a node, the connection, the timeout and the output. Any other flag says what one
// command does, and has no variable.

// nodeMark is the annotation of a command whose flags are the settings of a node.
const nodeMark = "node"

// sharedVariables has the flags that have a variable in the other commands too.
var sharedVariables = []string{
	"config", "data-dir", "size-limit", "http", "resp", "log-file", "log-format", "log-level", // a node
	"addr", "http-addr", "secret-file", "tls-ca", "username", "password-file", "peer-cert", "peer-key", "peer-ca", // the connection
	"timeout", "output",
}

// momentFlags has the flags of serve that choose the moment of a restore. They have no variables.
var momentFlags = []string{"restore-until", "restore-history"}

// hasVariable reports whether an environment variable sets a flag of a command.
func hasVariable(cmd *cobra.Command, f *pflag.Flag) bool {
	if _, configuresNode := cmd.Annotations[nodeMark]; configuresNode {
		return !slices.Contains(momentFlags, f.Name) && f.Name != "help"
	}
	return !isArgument(f) && slices.Contains(sharedVariables, settingOf(f))
}

// settingOf returns the name of a flag without the prefix that it gets beside a flag of the program.
func settingOf(f *pflag.Flag) string { return strings.TrimPrefix(f.Name, reservedPrefix) }

// bindEnvironment makes a command and its subcommands read their variables. A flag on
// the command line wins over its variable, and both over the configuration file.
func (p *program) bindEnvironment(cmd *cobra.Command) {
	for _, child := range cmd.Commands() {
		p.bindEnvironment(child)
	}
	if !cmd.Runnable() {
		return
	}
	useNotation(cmd.Flags())
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if hasVariable(cmd, f) {
			variable := p.variable(settingOf(f))
			p.variables[variable] = true
			f.Usage += " [$" + variable + "]"
		}
	})
	check := cmd.Args
	cmd.Args = func(cmd *cobra.Command, words []string) error {
		if err := p.fromEnvironment(cmd); err != nil {
			return delayHookFailure(cmd, err)
		}
		if err := fromConfigFile(cmd.Flags()); err != nil {
			if f, ok := errors.AsType[*failure](err); ok && cmd.Name() == "check" {
				f.Code, f.exit = codeUsage, exitUsage // config check has one exit code for all that it finds
			}
			return err
		}
		if check == nil {
			return cobra.ArbitraryArgs(cmd, words)
		}
		return check(cmd, words)
	}
}

// isArgument reports whether a flag is an argument of an operation.
func isArgument(f *pflag.Flag) bool {
	_, marked := f.Annotations[argumentMark]
	return marked
}

// variable returns the environment variable of a flag.
func (p *program) variable(flag string) string {
	if p.namedKV() && p.hasKV {
		return variableName(builtInName, flag)
	}
	return variableName(p.service.Name(), flag)
}

func variableName(prefix, flag string) string {
	name := strings.Map(func(r rune) rune {
		if r < unicode.MaxASCII && (unicode.IsLetter(r) || unicode.IsDigit(r)) {
			return unicode.ToUpper(r)
		}
		return '_'
	}, prefix+"_"+flag)
	if unicode.IsDigit(rune(name[0])) {
		return "_" + name
	}
	return name
}

// fromEnvironment sets the flags that are not on the command line. It ignores empty variables, and all variables that the command
// does not read: they may belong to the program itself, or to another program.
func (p *program) fromEnvironment(cmd *cobra.Command) (err error) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if err == nil && !f.Changed && hasVariable(cmd, f) {
			err = p.setFromVariable(f)
		}
	})
	return err
}

func (p *program) setFromVariable(f *pflag.Flag) error {
	variable := p.variable(settingOf(f))
	value := os.Getenv(variable)
	if value == "" {
		return nil
	}
	if bad := f.Value.Set(value); bad != nil {
		return usage("environment variable %s %s", variable, describeInvalid(f, value, bad))
	}
	f.Changed = true
	return nil
}

// refuseMomentVariables fails if a restore is about to ignore the moment in a variable that is named after a setting of serve. The
// new cluster would begin with the very damage that the restore is meant to undo. prefix begins the flags of the command.
func (p *program) refuseMomentVariables(until moment, prefix string) error {
	for name, isGiven := range map[string]bool{"until": until.String() != "", "history": until.History != ""} {
		if variable := p.variable("restore-" + name); !isGiven && os.Getenv(variable) != "" {
			return usage("%s does not choose the moment of a restore: unset it, and use --%s%s instead", variable, prefix, name)
		}
	}
	return nil
}

// choice is a flag with a fixed set of values.
type choice struct {
	value string
	words []string
}

// String implements pflag.Value.
func (c *choice) String() string { return c.value }

// Set implements pflag.Value.
func (c *choice) Set(word string) error {
	for _, known := range c.words {
		if isChoice(word, known) {
			c.value = known
			return nil
		}
	}
	return fmt.Errorf("must be one of %s", strings.Join(c.words, ", "))
}

// isChoice reports whether a text names a choice.
func isChoice(text, word string) bool { return strings.EqualFold(strings.TrimSpace(text), word) }

// Type implements pflag.Value.
func (c *choice) Type() string { return strings.Join(c.words, "|") }

// positiveDuration is a duration flag over 0. 0 means that it is not set.
type positiveDuration time.Duration

// String implements pflag.Value.
func (s *positiveDuration) String() string {
	if *s == 0 {
		return ""
	}
	return time.Duration(*s).String()
}

// Set implements pflag.Value.
func (s *positiveDuration) Set(text string) error {
	d, err := parsePositiveDuration(text)
	*s = positiveDuration(d)
	return err
}

// Type implements pflag.Value.
func (s *positiveDuration) Type() string { return "duration" }

func parsePositiveDuration(text string) (time.Duration, error) {
	d, err := notation.Duration(text)
	if err != nil || d <= 0 {
		return 0, errors.New("must be a positive duration such as 500ms")
	}
	return d, nil
}

// protectNegatives makes negative numbers arguments instead of flags, as in inc hits -5: it moves
// the flags before them, with -- in between.
func protectNegatives(root *cobra.Command, args []string) []string {
	flags, words, negative := splitArgs(root, args)
	if commands := commandOf(root, words); !negative || len(commands) == 1 && commands[0].HasSubCommands() {
		return args // after --, cobra finds no subcommand
	}
	protected := append([]string{words[0]}, flags...)
	return append(append(protected, "--"), words[1:]...)
}

// splitArgs divides a command line into the flags with their values, and the words. negative is true if a word would
// pass for a flag.
func splitArgs(root *cobra.Command, args []string) (flags, words []string, negative bool) {
	for i := 0; i < len(args); i++ {
		arg := args[i]
		switch {
		case arg == "--":
			words = append(words, args[i+1:]...)
			i = len(args)
		case isNegative(arg):
			words = append(words, arg)
			negative = true
		case len(arg) > 1 && arg[0] == '-':
			flags = append(flags, arg)
			if takesValue(commandOf(root, words), arg) && i+1 < len(args) {
				i++
				flags = append(flags, args[i])
			}
		default:
			words = append(words, arg)
		}
	}
	return flags, words, negative
}

// isNegative reports whether a word begins as a negative number or duration does. No flag is a digit.
func isNegative(arg string) bool {
	rest, ok := strings.CutPrefix(arg, "-")
	digits := strings.TrimPrefix(rest, ".")
	return ok && (digits != "" && unicode.IsDigit(rune(digits[0])) || strings.EqualFold(rest, "inf") || strings.EqualFold(rest, "infinity"))
}

// commandOf returns the command that the first word names, or all commands if there are no words
// yet.
func commandOf(root *cobra.Command, words []string) []*cobra.Command {
	if len(words) > 0 {
		for _, cmd := range root.Commands() {
			if cmd.Name() == words[0] || cmd.HasAlias(words[0]) {
				return []*cobra.Command{cmd}
			}
		}
	}
	return root.Commands()
}

// takesValue reports whether the word after a flag is its value. Flags before the command have the
// same type in all commands.
func takesValue(commands []*cobra.Command, arg string) bool {
	for _, cmd := range commands {
		f := cmd.Flags().Lookup(strings.TrimLeft(arg, "-"))
		if f == nil && len(arg) == 2 {
			f = cmd.Flags().ShorthandLookup(arg[1:])
		}
		if f != nil {
			return f.NoOptDefVal == ""
		}
	}
	return false
}
