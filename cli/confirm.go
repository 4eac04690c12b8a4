package cli

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/kv"
)

// Some positional arguments of a write are valid, but probably mean something else to the user. Releases have accepted
// them, so a script continues with a warning, and a terminal gets a question. An argument given by its flag is never in doubt.

// confirmSlips makes the command of an operation check its words before it runs.
func (p *program) confirmSlips(given *argumentFlags) {
	run := given.cmd.RunE
	given.cmd.RunE = func(cmd *cobra.Command, words []string) error {
		return p.confirm(cmd.Context(), p.slip(given, words), func() error { return run(cmd, words) })
	}
}

// slip describes the probable mistake in the words of a command, or returns "".
func (p *program) slip(given *argumentFlags, words []string) string {
	places := slices.DeleteFunc(slices.Clone(given.flags), func(f *argumentFlag) bool { return !f.isWord() })
	if !given.op.Writes() || len(words) > len(places) {
		return ""
	}
	hasSwitch := slices.ContainsFunc(given.flags, func(f *argumentFlag) bool { return f.isSwitch() && len(f.texts) > 0 })
	for i, word := range words {
		f, mistake := places[i], ""
		switch {
		case given.op.Name() == "FLUSH" && p.has("FLUSH", kv.Flush{}):
			mistake = "is not a prefix: flush deletes ALL keys that sort after it (for a prefix, use delete-prefix)"
		case f.argument.Name == "after" && returnsPages(given.op):
			mistake = "is a paging cursor, not a filter: the command applies to everything after it"
		case len(words) == 1 && slices.Contains([]string{"help", "?", "/?"}, word):
			mistake = "is the argument " + f.word() + " of a command that changes data (for help, use --help)"
		case !f.argument.Optional || f.argument.List:
		case i == 0 && word == "":
			mistake = "is an empty " + f.word() + ", which may select everything"
		case hasSwitch && slices.Contains([]string{"false", "no", "off"}, strings.ToLower(word)):
			mistake = "is the argument " + f.word() + ", and turns no option off (for that, use --OPTION=false)"
		}
		if mistake != "" {
			return fmt.Sprintf("%.64q %s; if this is intended, pass it with --%s", word, mistake, f.name)
		}
	}
	return ""
}

// returnsPages reports whether the result of an operation has the fields next and more.
func returnsPages(op *quorate.Operation) bool {
	fields, _ := bridge.Operation(op).Signature().Result.Keyword("properties").(args.Schema)
	return fields.Keyword("next") != nil && fields.Keyword("more") != nil
}

// confirm runs a command unless the user declines it. Without a terminal, the slip is a warning.
func (p *program) confirm(ctx context.Context, slip string, run func() error) error {
	if slip == "" {
		return run()
	}
	screen := p.screen()
	if screen == nil {
		return p.warn(slip, run)
	}
	fmt.Fprintf(screen, "%s.\nContinue? [y/N] ", slip)
	answers := make(chan string, 1)
	go func() { // a read from a terminal cannot be interrupted, so this may last until the next line
		line, _ := bufio.NewReader(p.in).ReadString('\n') // the end of the input declines
		answers <- strings.ToLower(strings.TrimSpace(line))
	}()
	select {
	case answer := <-answers:
		if answer == "y" || answer == "yes" {
			return run()
		}
	case <-ctx.Done():
	}
	return failed("canceled: nothing was changed")
}

// screen returns where to put a question, or nil if no user can see and answer it.
func (p *program) screen() io.Writer {
	keyboard, ok := p.in.(io.Writer)
	switch {
	case !ok || !isTerminal(keyboard):
	case isTerminal(p.log):
		return p.log
	case isTerminal(p.out):
		return p.out
	}
	return nil
}
