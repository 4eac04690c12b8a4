package cli

import (
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/settings"
)

func (p *program) manCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "man",
		Short:   "Print the help of all commands as a man page",
		Example: "  " + p.Name + " man | man -l -",
		Args:    settings.NoWords,
		RunE: func(cmd *cobra.Command, _ []string) error {
			page := manPage{flags: make(map[string]bool)}
			page.program(cmd.Root(), p.Version())
			_, err := io.WriteString(p.Out, page.String())
			return failure.OfOutput(err)
		},
	}
}

// manPage is a page in the format of man(7).
type manPage struct {
	strings.Builder
	// flags has the flags that were described, with their help. Most commands share most flags.
	flags map[string]bool
}

func (m *manPage) program(root *cobra.Command, version string) {
	name := filepath.Base(root.Use)
	date, _, _ := strings.Cut(stamped("vcs.time"), "T")
	fmt.Fprintf(m, ".TH %s 1 %q %q\n.ad l\n.nh\n", strings.ToUpper(name), date, name+" "+version)
	fmt.Fprintf(m, ".SH NAME\n%s \\- %s\n", roff(name), roff(root.Short))
	fmt.Fprintf(m, ".SH SYNOPSIS\n.B %s\n.I command\n.RI [ flags ]\n.SH DESCRIPTION\n", roff(name))
	m.text(root.Long)
	m.text("A flag shared by several commands is described under the first of them.")
	for _, group := range append(root.Groups(), &cobra.Group{Title: "Other commands"}) {
		fmt.Fprintf(m, ".SH %s\n", roff(strings.ToUpper(strings.TrimSuffix(group.Title, ":"))))
		commands := root.Commands()
		// serve comes first, because it has the flags that people look for.
		for _, first := range []bool{true, false} {
			for _, cmd := range commands {
				if cmd.GroupID == group.ID && cmd.IsAvailableCommand() && (cmd.Name() == "serve") == first {
					m.command(cmd)
				}
			}
		}
	}
}

// command adds a command and its subcommands.
func (m *manPage) command(cmd *cobra.Command) {
	fmt.Fprintf(m, ".SS %s\n", roff(cmd.UseLine()))
	if cmd.Long == "" {
		m.text(cmd.Short + ".")
	}
	m.text(cmd.Long)
	m.text(cmd.Example)
	var shared []string
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		key := f.Name + " " + f.Usage + f.DefValue
		switch {
		case f.Hidden || f.Name == "help":
		case m.flags[key] && !settings.IsArgument(f):
			shared = append(shared, "--"+f.Name)
		default:
			m.flags[key] = true
			m.flag(f)
		}
	})
	if len(shared) > 0 {
		m.text("As above: " + strings.Join(shared, ", ") + ".")
	}
	for _, child := range cmd.Commands() {
		m.command(child)
	}
}

// flag adds a flag as the help has it, where two spaces or more divide its name from the rest.
func (m *manPage) flag(f *pflag.Flag) {
	var alone pflag.FlagSet
	alone.AddFlag(settings.ForHelp(f))
	name, help, _ := strings.Cut(strings.TrimSpace(alone.FlagUsages()), "  ")
	fmt.Fprintf(m, ".TP\n\\fB%s\\fR\n%s\n", roff(name), roff(strings.TrimSpace(help)))
}

// text adds paragraphs. Those with an indented line keep their layout.
func (m *manPage) text(text string) {
	for paragraph := range strings.SplitSeq(strings.Trim(text, "\n"), "\n\n") {
		switch {
		case paragraph == "":
		case strings.Contains("\n"+paragraph, "\n ") || strings.Contains(paragraph, "\t"):
			fmt.Fprintf(m, ".PP\n.nf\n%s\n.fi\n", roff(paragraph))
		default:
			fmt.Fprintf(m, ".PP\n%s\n", roff(paragraph))
		}
	}
}

// roff escapes text, so that it is printed as it is and can be pasted into a shell.
func roff(text string) string {
	escaped := strings.NewReplacer(`\`, `\e`, "-", `\-`, "'", `\(aq`, `"`, `\(dq`, "`", `\(ga`, "~", `\(ti`, "^", `\(ha`, "\n.", "\n\\&.").Replace("\n" + text)
	return escaped[1:]
}
