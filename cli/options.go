package cli

import (
	"flag"
	"regexp"
	"strings"

	"github.com/spf13/pflag"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/settings"
	"github.com/quorate/quorate/respapi"
	"github.com/quorate/quorate/server"
)

// Option configures the program.
type Option func(*optionTarget)

// optionTarget holds the *program of an Option without naming its type. That type leads to every part of a node, and Go would
// compile their generic code again in a user's package main, for a second after each edit.
type optionTarget struct{ program any }

// Process returns the *process.Process of the program, for the options in other packages.
func (t *optionTarget) Process() any { return t.program.(*program).Process }

func newOption(configure func(*program)) Option {
	return func(target *optionTarget) { configure(target.program.(*program)) }
}

// Redis adds Redis commands to the service, such as redis.Table of package kv/redis.
func Redis(table respapi.Table) Option {
	return newOption(func(p *program) { p.table = table })
}

// Task runs a function alongside the node in the serve and dev commands. If the function fails, the node stops
// with exit code 1.
func Task(task server.Task) Option {
	return newOption(func(p *program) { p.tasks = append(p.tasks, task) })
}

// Wrap puts a wrapper around the calls of the APIs in the serve and dev commands: see server.Config.Wrap. Of several
// wrappers, the first one sees a call first.
func Wrap(wrap func(next quorate.Executor) quorate.Executor) Option {
	return newOption(func(p *program) {
		outer := p.wrap
		if outer == nil {
			p.wrap = wrap
		} else if wrap != nil {
			p.wrap = func(next quorate.Executor) quorate.Executor { return outer(wrap(next)) }
		}
	})
}

// Listener adds a port for your own protocol to the serve and dev commands. A listener with the name grpc has the
// flag --grpc, its environment variable, and the key grpc in the configuration file. Addr is their default.
//
// The name consists of letters and digits, with single dashes, underscores or dots between them. The program refuses to start if a
// built-in flag has the same name or variable. Each flag that a later release adds has a dash, so a name of one word never collides.
func Listener(listener server.Listener) Option {
	return newOption(func(p *program) { p.listeners = append(p.listeners, listener) })
}

// Flags adds your own settings to the serve and dev commands. Like the built-in flags, a flag with the name zone is written
// --zone, and has an environment variable and the key zone in the configuration file. Its value is set before any Task or
// Listener runs. Its name follows the same rule as the name of a Listener.
//
// The command config check prints the values, so let a flag name the file of a secret instead of holding it.
func Flags(flags *flag.FlagSet) Option {
	return newOption(func(p *program) {
		flags.VisitAll(func(f *flag.Flag) { p.ownFlags = append(p.ownFlags, f) })
	})
}

var ownName = regexp.MustCompile(`^[a-zA-Z][a-zA-Z0-9]*([-_.][a-zA-Z0-9]+)*$`)

// checkOwnNames returns a failure for a listener or a flag of the program that cannot have a flag and a variable of its name.
func (p *program) checkOwnNames() *failure.Error {
	type use struct{ option, name string }
	var uses []use
	for _, l := range p.listeners {
		uses = append(uses, use{"cli.Listener", l.Name})
	}
	for _, f := range p.ownFlags {
		uses = append(uses, use{"cli.Flags", f.Name})
	}
	if len(uses) == 0 {
		return nil
	}
	plain := *p
	plain.listeners = nil
	plain.ownFlags = nil
	serve := plain.serveCommand()
	serve.InitDefaultHelpFlag()
	// Names that differ only in case or punctuation have the same variable, so owners has the variables.
	owners := map[string]string{p.Variable("lock-token"): "lock already sets the variable " + p.Variable("lock-token")}
	for _, name := range settings.SharedVariables {
		owners[p.Variable(name)] = "clients already have a flag for the variable " + p.Variable(name)
	}
	serve.Flags().VisitAll(func(f *pflag.Flag) { owners[p.Variable(f.Name)] = "serve already has the flag --" + f.Name })
	for _, u := range uses {
		var reason string
		switch variable := p.Variable(u.name); {
		case !ownName.MatchString(u.name):
			reason = "use letters and digits, beginning with a letter, and single dashes between words"
		case strings.HasPrefix(u.name, settings.ReservedPrefix):
			reason = "the prefix " + settings.ReservedPrefix + " is for built-in flags"
		case owners[variable] != "":
			reason = owners[variable] + "; choose another name"
		default:
			owners[variable] = "another listener or flag has that name"
			continue
		}
		return failure.Usage("invalid name %q in %s: %s", u.name, u.option, reason)
	}
	return nil
}
