package cli

import (
	"cmp"
	"fmt"
	"io"
	"runtime"
	"strings"
	"unicode"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/process"
	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/cli/internal/settings"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/callargs"
	"github.com/quorate/quorate/internal/sys/ports"
	"github.com/quorate/quorate/node"
)

func (p *program) devCommand() *cobra.Command {
	s := serverFlags{program: p}
	cmd := &cobra.Command{
		Use:   "dev",
		Short: "Run one durable node on this machine",
		Long: `Run a single-node cluster on this machine. It is as durable as any other cluster.
It admits no other member: to add nodes, run serve with its data directory instead.`,
		GroupID: process.GroupServer,
		Args:    settings.NoWords,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if node.IsRestored(s.config.Dir) {
				return failure.Usage("%s has a restored backup, whose triggers and tasks would act as in production: to look at the backup, use `%[2]s backup open FILE`; "+
					"to make it the new cluster, use `%[2]s serve`, with --alone or --join", screen.Absolute(s.config.Dir), p.Typed())
			}
			s.endsWithTerminal = screen.IsTerminal(p.Out)
			s.listening = s.greet
			return s.run(cmd.Context())
		},
	}
	s.config.Alone = true
	s.addTo(cmd, node.Config{Dir: "./" + p.dirName() + "-data", Peer: settings.DefaultPeer}, settings.DefaultHTTP, settings.DefaultRESP)
	s.config.AloneAfter = -1 // a trial starts at once, on any address
	s.logs.AddTo(cmd, "warn")
	return cmd
}

// greet prints the addresses of the node and commands to try.
func (s *serverFlags) greet(addrs map[string]string) {
	p, security := s.program, &s.security
	http, resp := addrs[ports.HTTP], addrs[ports.RESP]
	scheme := "http"
	if security.hasTLS() {
		scheme = "https"
	}
	var text strings.Builder
	fmt.Fprintf(&text, "http  %s://%s\nredis %s\n", scheme, http, cmp.Or(resp, "(not served)"))
	for _, l := range s.listeners {
		fmt.Fprintf(&text, "%-5s %s\n", l.Name, cmp.Or(addrs[l.Name], "(not served)"))
	}
	if s.config.Frozen {
		fmt.Fprintf(&text, "peer  %s\ndata  a frozen copy, which is deleted when this command ends\n\nOpen the http address in a browser, or try in another terminal:\n  %s rows tables%s\n",
			s.config.Peer, p.Typed(), p.TypedAddrs(resp)+security.typed())
		io.WriteString(p.Out, text.String())
		return
	}
	fmt.Fprintf(&text, "peer  %s\ndata  %s (durable)\n\nTry the http address in a browser, and in another terminal:\n", s.config.Peer, screen.Absolute(s.config.Dir))
	command, path := p.firstCall(p.TypedAddrs(resp) + security.typed())
	if resp != "" {
		fmt.Fprintf(&text, "  %s %s\n", p.Typed(), command)
	}
	if security.typed() == "" {
		fmt.Fprintf(&text, "  curl http://%s/v1/%s\n", http, path)
	}
	io.WriteString(p.Out, text.String())
}

// firstCall returns a call to try: what is typed after the program, and after /v1/ in a URL. The command ends with
// the flags of the client in access.
func (p *program) firstCall(access string) (command, path string) {
	if p.hasKV {
		return p.commandOf["INC"] + " hits" + access, "INC -d " + quotedJSON(`{"key":"hits"}`, runtime.GOOS)
	}
	op := p.exampleOperation()
	if bridge.Operation(op).Signature().Arguments() == nil {
		return "status" + access, "status"
	}
	given := p.callOf(p.commandOf[op.Name()])
	for _, name := range clientFlagNames {
		access = strings.ReplaceAll(access, " --"+name+" ", " --"+given.clientName(name)+" ")
	}
	command, _ = given.examples(given.cmd.Name())
	return command + access, op.Name() + " -d " + quotedJSON(string(callargs.JSONFromText(op, exampleOf(op))), runtime.GOOS)
}

// quotedJSON returns the program's own JSON as a word for the usual shell of a system. On Windows that is cmd, which has no
// single quotes.
func quotedJSON(text, system string) string {
	if system == "windows" {
		return `"` + strings.ReplaceAll(text, `"`, `\"`) + `"`
	}
	return screen.TypedExample("", text)[1:]
}

// dirName returns the name of the service for file names. It does not depend on the file name of the program.
func (p *program) dirName() string {
	// Stored(v0.6.0): a service that only has the name of the built-in one has its data in this directory too.
	if p.namedKV() {
		return builtInName
	}
	return strings.Map(func(r rune) rune {
		if unicode.IsLetter(r) || unicode.IsDigit(r) || r == '-' || r == '_' {
			return r
		}
		return '-'
	}, p.Service.Name())
}
