package cli

import (
	"fmt"
	"regexp"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/respapi"
	"github.com/quorate/quorate/server"
)

// Option configures the program.
type Option func(*program)

// Redis adds Redis commands to the service, such as redis.Table of package kv/redis.
func Redis(table respapi.Table) Option { return func(p *program) { p.table = table } }

// Task runs a function alongside the node in the serve and dev commands. If the function fails, the node stops
// with exit code 1.
func Task(task server.Task) Option { return func(p *program) { p.tasks = append(p.tasks, task) } }

// Wrap puts a wrapper around the calls of the APIs in the serve and dev commands: see server.Config.Wrap. Of several
// wrappers, the first one sees a call first.
func Wrap(wrap func(next quorate.Executor) quorate.Executor) Option {
	return func(p *program) {
		outer := p.wrap
		if outer == nil {
			p.wrap = wrap
		} else if wrap != nil {
			p.wrap = func(next quorate.Executor) quorate.Executor { return outer(wrap(next)) }
		}
	}
}

// Listener adds a port for your own protocol to the serve and dev commands. A listener with the name grpc has the
// flag --grpc, its environment variable, and the key grpc in the configuration file. Addr is their default.
//
// The name may contain only lower-case letters and digits. Each flag that a later release adds has a dash in
// its name, so it does not collide.
func Listener(listener server.Listener) Option {
	return func(p *program) { p.listeners = append(p.listeners, listener) }
}

var listenerName = regexp.MustCompile(`^[a-z][a-z0-9]*$`)

// checkListeners returns a failure for a listener that cannot have a flag and a variable of its name.
func (p *program) checkListeners() *failure {
	if len(p.listeners) == 0 {
		return nil
	}
	plain := *p
	plain.listeners = nil
	serve := plain.serveCommand()
	serve.InitDefaultHelpFlag()
	// The variables of clients are often set for a whole shell.
	client, nodes := new(cobra.Command), p.newClientFlags()
	nodes.addTo(client)
	nodes.idFlag(client)
	nodes.staleFlag(client)
	seen := make(map[string]bool)
	for _, l := range p.listeners {
		var reason string
		switch {
		case !listenerName.MatchString(l.Name):
			reason = "use lower-case letters and digits, beginning with a letter"
		case seen[l.Name]:
			reason = "another listener has that name"
		case serve.Flags().Lookup(l.Name) != nil:
			reason = fmt.Sprintf("serve already has the flag --%s; choose another name", l.Name)
		case client.Flags().Lookup(l.Name) != nil:
			reason = fmt.Sprintf("clients already use the variable %s; choose another name", p.variable(l.Name))
		default:
			seen[l.Name] = true
			continue
		}
		return usage("invalid name %q in cli.Listener: %s", l.Name, reason)
	}
	return nil
}
