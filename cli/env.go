package cli

import (
	"errors"
	"os"
	"slices"
	"strings"
	"unicode"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quorate/quorate/internal/base/backoff"
)

// An environment variable outlives the command that it was set for, and the job of lock inherits it. So variables configure
// only what is the same for all commands: a node, the connection, the timeout and the output. Any other flag says what one
// command does, and has no variable.

// environment is the variables of a program.
type environment struct {
	prefix string
	// variables has those that some command reads or sets.
	variables map[string]bool
}

// newEnvironment returns the environment whose variables begin with a name.
func newEnvironment(prefix string) *environment {
	return &environment{prefix: prefix, variables: make(map[string]bool)}
}

// variable returns the environment variable of a flag.
func (e *environment) variable(flag string) string { return variableName(e.prefix, flag) }

// declare notes that a command reads or sets the variable for a name, and returns that variable.
func (e *environment) declare(name string) string {
	e.variables[e.variable(name)] = true
	return e.variable(name)
}

// nodeMark is the annotation of a command whose flags are the settings of a node.
const nodeMark = "node"

// hookMark is the annotation of the command prestop.
const hookMark = "hook"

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
func (e *environment) bindEnvironment(cmd *cobra.Command) {
	for _, child := range cmd.Commands() {
		e.bindEnvironment(child)
	}
	if !cmd.Runnable() {
		return
	}
	useNotation(cmd.Flags())
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if hasVariable(cmd, f) {
			f.Usage += " [$" + e.declare(settingOf(f)) + "]"
		}
	})
	check := cmd.Args
	cmd.Args = func(cmd *cobra.Command, words []string) error {
		if err := e.fromEnvironment(cmd); err != nil {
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
func (e *environment) fromEnvironment(cmd *cobra.Command) (err error) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if err == nil && !f.Changed && hasVariable(cmd, f) {
			err = e.setFromVariable(f)
		}
	})
	return err
}

func (e *environment) setFromVariable(f *pflag.Flag) error {
	variable := e.variable(settingOf(f))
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

// delayHookFailure returns the error of an invalid environment variable: after --timeout if the command is prestop,
// and otherwise immediately.
func delayHookFailure(cmd *cobra.Command, err error) error {
	if _, isHook := cmd.Annotations[hookMark]; isHook {
		timeout, _ := cmd.Flags().GetDuration("timeout") // the flag exists
		backoff.Sleep(cmd.Context(), timeout)
	}
	return err
}

// argumentMark annotates the flags that are the data of one call. No variable sets them, whatever their names are.
const argumentMark = "quorate_argument"

// reservedPrefix begins a name under which a built-in command is always reachable.
const reservedPrefix = "quorate-"
