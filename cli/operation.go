package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/process"
	"github.com/quorate/quorate/cli/internal/remote"
	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/callargs"
	"github.com/quorate/quorate/internal/calls/callreply"
	"github.com/quorate/quorate/internal/calls/retry"
)

// shadowedPrefix begins the name of an operation's command if another command has its own name.
const shadowedPrefix = "call-"

// operationCommands returns a command for each operation of the service. Its name is that of the
// operation in lower case, with dashes.
func (p *program) operationCommands(others []*cobra.Command) (commands []*cobra.Command) {
	taken := map[string]bool{"help": true, "completion": true}
	for _, cmd := range others {
		taken[cmd.Name()] = true
	}
	if p.namedKV() {
		// Under this name, export, import and demo do not yield to an operation. Their names stay taken in a service that
		// lacks them, so that a script which has called one of them does not call an operation instead.
		taken["export"], taken["import"], taken["demo"] = true, true, true
	}
	p.commandOf = make(map[string]string)
	p.calls = nil
	operations := p.Service.Operations()
	for i := range operations {
		name := commandName(operations[i].Name())
		for taken[name] || name[0] == '-' {
			name = shadowedPrefix + strings.TrimLeft(name, "-")
		}
		taken[name], p.commandOf[operations[i].Name()] = true, name
		commands = append(commands, p.operationCommand(&operations[i], name))
	}
	return commands
}

// commandName returns the name of an operation as it is typed.
func commandName(operation string) string {
	return strings.ReplaceAll(strings.ToLower(operation), "_", "-")
}

func (p *program) operationCommand(op *quorate.Operation, name string) *cobra.Command {
	nodes := p.NewClientFlags()
	cmd := &cobra.Command{
		Use:     name,
		GroupID: process.GroupOperations,
		Short:   firstSentence(op.Doc()),
		Long:    op.Doc(),
	}
	if asTyped := strings.ToLower(op.Name()); asTyped != name && !strings.HasPrefix(name, shadowedPrefix) {
		cmd.Aliases = []string{asTyped}
	}
	cmd.Flags().SortFlags = false // the arguments first, in their order
	given := newArgumentFlags(cmd, op, p.In)
	p.calls = append(p.calls, given)
	nodes.AddTo(cmd)
	if op.Writes() {
		nodes.IDFlag(cmd)
	} else {
		nodes.StaleFlag(cmd)
	}
	nodes.WaitFlag(cmd)
	nodes.DatabaseFlag(cmd, "database of the keys, from 0 to 15")
	given.reserveClientFlags()
	nodes.IDName = given.clientName("id")
	p.acceptKVForms(given)
	given.placeWords()
	cmd.Use += given.usage()
	if cmd.Long == "" {
		cmd.Long = "Call " + op.Name() + given.usage()
		cmd.Short = cmd.Long
	}
	cmd.Example = p.example(op, given, p.Name+" "+name)
	cmd.RunE = func(cmd *cobra.Command, words []string) error { return p.printCall(cmd, nodes, given, words) }
	p.acceptSeveralKeys(given, nodes)
	if isBuiltIn(op, "DELETE_PREFIX") {
		p.adaptDeletePrefix(given, nodes)
	}
	p.refuseMistakes(given)
	given.acceptInput()
	given.acceptEscapes()
	return cmd
}

// printCall calls an operation and prints its result.
func (p *program) printCall(cmd *cobra.Command, nodes *remote.Flags, given *argumentFlags, words []string) error {
	if err := given.setWords(words); err != nil {
		return err
	}
	return callPages(cmd, nodes, given, func(reply quorate.Reply) error {
		return failure.OfOutput(screen.PrintReply(p.Out, nodes.Output.Value, reply, nodes.Stale > 0))
	})
}

// callPages calls an operation and delivers its result. If that is a page, it continues until the last one. If the
// user gave an id, which belongs to one call, it fails instead.
func callPages(cmd *cobra.Command, nodes *remote.Flags, given *argumentFlags, deliver func(quorate.Reply) error) error {
	op := given.op
	s, err := nodes.Open(cmd.Context())
	if err != nil {
		return err
	}
	defer s.Close()
	for {
		var reply quorate.Reply
		args, err := given.args()
		if err == nil {
			reply, err = callOperation(s, op, args)
		} else {
			reply, err = recall(s, given, err)
		}
		if err != nil {
			return err
		}
		if err := deliver(reply); err != nil {
			return err
		}
		if !given.nextPage(reply.Value) {
			return nil
		}
		if nodes.ID != "" {
			return failure.New("more batches remain, because --%s covers one batch: repeat the command without it", nodes.IDName)
		}
	}
}

// callOperation calls an operation. Invalid arguments need no node to be refused, unless the user gave an id: the call may
// be a retry.
func callOperation(s *remote.Session, op *quorate.Operation, args [][]byte) (quorate.Reply, error) {
	call := bridge.Wire{Name: op.Name(), Args: args}.Call()
	if _, err := bridge.Check(s.Flags.Service, call); bridge.Service(s.Flags.Service).LeaveSizeToNode(bridge.Call(&call), err) != nil {
		e, ok := errors.AsType[*quorate.Error](err)
		if !ok {
			return quorate.Reply{}, failure.Usage("%v", err)
		}
		if s.Flags.ID == "" {
			return quorate.Reply{}, failure.OfCall(e, op.Writes())
		}
		bridge.Raw(&call).Refusal = e
	}
	reply, err := s.Run(call, op.Writes())
	if f, ok := errors.AsType[*failure.Error](err); ok && f.Code == quorate.CodeConflict && callreply.ConflictHasValue(op) {
		addCurrentValue(f, op)
	}
	return reply, err
}

// recall returns the cached reply of a call whose arguments this release cannot read, or else that error.
func recall(s *remote.Session, given *argumentFlags, unreadable error) (quorate.Reply, error) {
	if s.Flags.ID == "" {
		return quorate.Reply{}, unreadable
	}
	var guess [][]byte // strings and integers are the same as text and as arguments
	for i, f := range given.flags {
		if len(f.texts) > 0 {
			guess = append(append(guess, make([][]byte, i-len(guess))...), []byte(f.texts[0]))
		}
	}
	call := quorate.Call{Name: given.op.Name()}
	callargs.RefuseGuessed(&call, guess, quorate.Errorf(quorate.CodeInvalid, "%v", unreadable))
	reply, err := s.Run(call, true)
	if retry.NeverApplied(reply) {
		return reply, unreadable
	}
	return reply, err
}

// nextPage sets the arguments for the next page and reports whether there is one. An operation
// returns pages if it has an argument after, and next and more in its result. An argument limit
// that was given applies to the rows of all pages.
func (g *argumentFlags) nextPage(page quorate.Value) bool {
	after, limit := g.flag("after"), g.flag("limit")
	next := page.Field("next")
	if after == nil || !page.Field("more").Bool() || slices.Equal(after.texts, []string{screen.Content(next)}) {
		return false
	}
	if limit != nil && len(limit.texts) > 0 {
		left, err := strconv.Atoi(limit.texts[0])
		table, ok := screen.Rows(page)
		if left -= len(table); err != nil || !ok || left <= 0 {
			return false
		}
		limit.texts = []string{strconv.Itoa(left)}
	}
	after.texts = []string{screen.Content(next)}
	return true
}

// firstSentence returns the first sentence of a text, without its full stop.
func firstSentence(text string) string {
	text = strings.Join(strings.Fields(text), " ")
	first, _, _ := strings.Cut(text, ". ")
	return strings.TrimSuffix(first, ".")
}

// nameOf returns the name of a flag for a field, in kebab case.
func nameOf(field string) string {
	var name strings.Builder
	before := 'A'
	for _, r := range field {
		switch {
		case r >= 'A' && r <= 'Z':
			if before >= 'a' && before <= 'z' || before >= '0' && before <= '9' {
				name.WriteByte('-')
			}
			name.WriteRune(r - 'A' + 'a')
		case r >= 'a' && r <= 'z', r >= '0' && r <= '9', r == '.':
			name.WriteRune(r)
		default:
			name.WriteByte('-')
		}
		before = r
	}
	return strings.Trim(name.String(), "-.")
}

// addCurrentValue completes the conflict of an operation for which callreply.ConflictHasValue is true.
func addCurrentValue(f *failure.Error, op *quorate.Operation) {
	if f.Value != nil {
		f.Current = fmt.Sprintf(": it is %.80s", f.Value)
		return
	}
	f.Value = json.RawMessage("null")
	if op.Name() == "CAS" { // the other messages say that the key does not exist
		f.Current = ": there is nothing"
	}
}
