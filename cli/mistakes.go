package cli

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// refuseMistakes makes the command of an operation check, before it reads any input or calls a node, that its command line has
// only one meaning.
func (p *program) refuseMistakes(given *argumentFlags) {
	run := given.cmd.RunE
	given.cmd.RunE = func(cmd *cobra.Command, words []string) error {
		given.placeWords() // the argument of --stdin takes no word
		if err := given.refuseShadowedFlags(p.args, words); err != nil {
			return err
		}
		if err := given.refuseValueOfSwitch(p.args, words); err != nil {
			return err
		}
		if err := given.refuseSlips(words); err != nil {
			return err
		}
		return run(cmd, words)
	}
}

// refuseValueOfSwitch fails if a word such as true follows a switch on the command line, and would be an optional argument.
func (g *argumentFlags) refuseValueOfSwitch(line, words []string) error {
	for _, f := range g.flags {
		if !f.isAmong(words) || !f.argument.Optional || f.argument.List {
			continue
		}
		word := words[f.place-1]
		if !slices.Contains([]string{"true", "false", "yes", "no", "on", "off"}, strings.ToLower(word)) {
			continue
		}
		for i := 1; i < len(line); i++ {
			name, isFlag := strings.CutPrefix(line[i-1], "--")
			if before := g.cmd.Flags().Lookup(name); isFlag && line[i] == word && before != nil && before.NoOptDefVal != "" {
				return misfit(f.argument.Name, "%q would be the argument %s, and not the value of --%s: write --%[3]s or --%[3]s=false, or pass it with --%[4]s",
					word, f.word(), name, f.name)
			}
		}
	}
	return nil
}

// refuseSlips fails for a word that is a valid argument of a write, but probably means something else to the user. An argument
// that is given by its flag is never in doubt.
func (g *argumentFlags) refuseSlips(words []string) error {
	if !g.op.Writes() {
		return nil
	}
	hasSwitch := slices.ContainsFunc(g.flags, func(f *argumentFlag) bool { return f.isSwitch() && len(f.texts) > 0 })
	for _, f := range g.flags {
		if !f.isAmong(words) {
			continue
		}
		word, mistake := words[f.place-1], ""
		switch {
		case len(words) == 1 && !g.stdin.isSet && slices.Contains([]string{"help", "?", "/?"}, word):
			mistake = "would be the argument " + f.word() + " of a command that changes data (for help, use --help)"
		case !f.argument.Optional || f.argument.List:
		case f.place == 1 && word == "":
			mistake = "would be an empty " + f.word() + ", which may select everything"
		case hasSwitch && slices.Contains([]string{"false", "no", "off"}, strings.ToLower(word)):
			mistake = "would be the argument " + f.word() + ", and turn no option off (for that, use --OPTION=false)"
		}
		if mistake != "" {
			return misfit(f.argument.Name, "%q %s; if this is intended, pass it with --%s", word, mistake, f.name)
		}
	}
	return nil
}
