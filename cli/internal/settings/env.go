package settings

import (
	"errors"
	"os"
	"slices"
	"strings"
	"unicode"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/internal/base/backoff"
)

// An environment variable outlives the command that it was set for, and the job of lock inherits it. So variables configure
// only what is the same for all commands: a node, the connection, the timeout and the output. Any other flag says what one
// command does, and has no variable.

// Environment is the variables of a program.
type Environment struct {
	prefix string
	// variables has those that some command reads or sets.
	variables map[string]bool
}

// NewEnvironment returns the environment whose variables begin with a name.
func NewEnvironment(prefix string) *Environment {
	return &Environment{prefix: prefix, variables: make(map[string]bool)}
}

// Variable returns the environment variable of a flag.
func (e *Environment) Variable(flag string) string { return variableName(e.prefix, flag) }

// Declare notes that a command reads or sets the variable for a name, and returns that variable.
func (e *Environment) Declare(name string) string {
	e.variables[e.Variable(name)] = true
	return e.Variable(name)
}

// NodeMark is the annotation of a command whose flags are the settings of a node.
const NodeMark = "node"

// HookMark is the annotation of the command prestop.
const HookMark = "hook"

// SharedVariables has the flags that have a variable in the other commands too.
var SharedVariables = []string{
	"config", "data-dir", "size-limit", "http", "resp", "log-file", "log-format", "log-level", // a node
	"addr", "http-addr", "secret-file", "tls-ca", "username", "password-file", "peer-cert", "peer-key", "peer-ca", // the connection
	"timeout", "output",
}

// momentFlags has the flags of serve that choose the moment of a restore. They have no variables.
var momentFlags = []string{"restore-until", "restore-history", "restore-accept-suspect"}

// HasVariable reports whether an environment variable sets a flag of a command.
func HasVariable(cmd *cobra.Command, f *pflag.Flag) bool {
	if _, configuresNode := cmd.Annotations[NodeMark]; configuresNode {
		return !slices.Contains(momentFlags, f.Name) && f.Name != "help"
	}
	return !IsArgument(f) && slices.Contains(SharedVariables, settingOf(f))
}

// settingOf returns the name of a flag without the prefix that it gets beside a flag of the program.
func settingOf(f *pflag.Flag) string { return strings.TrimPrefix(f.Name, ReservedPrefix) }

// Bind makes a command and its subcommands read their variables. A flag on
// the command line wins over its variable, and both over the configuration file.
func (e *Environment) Bind(cmd *cobra.Command) {
	for _, child := range cmd.Commands() {
		e.Bind(child)
	}
	if !cmd.Runnable() {
		return
	}
	UseNotation(cmd.Flags())
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if HasVariable(cmd, f) {
			f.Usage += " [$" + e.Declare(settingOf(f)) + "]"
		}
	})
	check := cmd.Args
	cmd.Args = func(cmd *cobra.Command, words []string) error {
		if err := e.fromEnvironment(cmd); err != nil {
			return delayHookFailure(cmd, err)
		}
		if err := FromConfigFile(cmd.Flags()); err != nil {
			if f, ok := errors.AsType[*failure.Error](err); ok && cmd.Name() == "check" {
				f.Code, f.Exit = failure.CodeUsage, failure.ExitUsage // config check has one exit code for all that it finds
			}
			return err
		}
		if check == nil {
			return cobra.ArbitraryArgs(cmd, words)
		}
		return check(cmd, words)
	}
}

// IsArgument reports whether a flag is an argument of an operation.
func IsArgument(f *pflag.Flag) bool {
	_, marked := f.Annotations[ArgumentMark]
	return marked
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
func (e *Environment) fromEnvironment(cmd *cobra.Command) (err error) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if err == nil && !f.Changed && HasVariable(cmd, f) {
			err = e.setFromVariable(f)
		}
	})
	return err
}

func (e *Environment) setFromVariable(f *pflag.Flag) error {
	variable := e.Variable(settingOf(f))
	value := os.Getenv(variable)
	if value == "" {
		return nil
	}
	if bad := f.Value.Set(value); bad != nil {
		return failure.Usage("environment variable %s %s", variable, describeInvalid(f, value, bad))
	}
	f.Changed = true
	return nil
}

// delayHookFailure returns the error of an invalid environment variable: after --timeout if the command is prestop,
// and otherwise immediately.
func delayHookFailure(cmd *cobra.Command, err error) error {
	if _, isHook := cmd.Annotations[HookMark]; isHook {
		timeout, _ := cmd.Flags().GetDuration("timeout") // the flag exists
		backoff.Sleep(cmd.Context(), timeout)
	}
	return err
}

// ArgumentMark annotates the flags that are the data of one call. No variable sets them, whatever their names are.
const ArgumentMark = "quorate_argument"

// ReservedPrefix begins a name under which a built-in command is always reachable.
const ReservedPrefix = "quorate-"
