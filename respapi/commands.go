package respapi

import (
	"bytes"
	_ "embed"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/resp"
)

// captured has the docs of redis-server 7.0.15 for the commands of this package.
// This test checks and updates it:
//
//	go test -tags=long ./respapi -run TestDocs_AreFromRedis [-rewrite]
//
//go:embed docs.resp3
var captured []byte

// command is a command by its name. Exactly one of operation, table, handler and subcommands
// answers it. Only a container may have both subcommands and a handler, which answers it without a
// subcommand.
type command struct {
	name  string // in lower case, a subcommand with its container: client|id
	docs  Docs
	arity int // arguments with the name; the least number as a negative one

	operation   *quorate.Operation
	table       *Command
	handler     func(c *conn, args [][]byte) // args with all names
	subcommands map[string]*command          // by the second name, in upper case
	stats       *commandStats

	// noAuth is allowed before authentication; immediate runs at once inside of MULTI; noMulti is
	// refused there; batched runs together with the calls before it; hidden is not listed by
	// COMMAND.
	noAuth, immediate, noMulti, batched, hidden bool
	// takesScript is true if the first argument is the text of a script.
	takesScript bool
	// publishes is nil unless the command sends a message to the subscribers of this kind.
	publishes *subscriptionKind
}

// validArity reports whether the command accepts this number of arguments, including its name.
func (cmd *command) validArity(arguments int) bool {
	if cmd.arity > 0 {
		return arguments == cmd.arity
	}
	return arguments >= -cmd.arity
}

// isCall reports whether the command is a single call.
func (cmd *command) isCall() bool {
	return cmd.operation != nil || cmd.table != nil && cmd.table.Run == nil && cmd.table.Wait == nil && cmd.table.Call != nil
}

// runsAsCall reports whether the command is a single call with these arguments, which include its name.
func (cmd *command) runsAsCall(args [][]byte) bool {
	return cmd.isCall() && cmd.table.blocking(args[1:]) == nil
}

// queueable reports whether the command is allowed between MULTI and EXEC.
func (cmd *command) queueable() bool {
	return !cmd.noMulti && (cmd.table == nil || cmd.table.Call != nil)
}

// newCommands returns all commands of a server.
func newCommands(config Config) map[string]*command {
	all := make(map[string]*command)
	operations := config.Service.Operations()
	for i := range operations {
		op := &operations[i]
		all[op.Name()] = &command{name: strings.ToLower(op.Name()), operation: op, docs: operationDocs(config.Service, op), arity: -1}
	}
	for i := range config.Table.Commands {
		entry := &config.Table.Commands[i]
		entry.check()
		if entry.Fallback && all[entry.Name] != nil {
			continue
		}
		cmd := &command{name: strings.ToLower(entry.Name), table: entry, docs: entry.Docs, arity: arityOf(entry.Docs)}
		if entry.Run != nil {
			cmd.handler = func(c *conn, args [][]byte) { c.runTableCommand(cmd, args) }
		}
		if entry.Wait != nil || entry.Block != nil {
			cmd.handler = func(c *conn, args [][]byte) { c.runBlocking(cmd, args) }
		}
		cmd.takesScript = (entry.Name == "EVAL" || entry.Name == "EVAL_RO") && bridge.Service(config.Service).Qualified("EVAL").RunsScripts()
		switch entry.Name {
		case "PUBLISH":
			cmd.publishes = new(toChannel)
		case "SPUBLISH":
			cmd.publishes = new(toShard)
		}
		cmd.addSubcommands()
		all[entry.Name] = cmd
	}
	maps.Copy(all, ownCommands(config))
	for _, cmd := range all {
		cmd.stats = new(commandStats)
		cmd.requireAdmin()
		for _, sub := range cmd.subcommands {
			sub.stats = new(commandStats)
			sub.requireAdmin()
		}
	}
	return all
}

// check panics if the command could never be called.
func (cmd *Command) check() {
	switch upper := strings.ToUpper(cmd.Name); {
	case cmd.Name == "" || len(cmd.Name) > nameBytesMax:
		panic(fmt.Sprintf("respapi: command %q: a name must have 1 to %d bytes", cmd.Name, nameBytesMax))
	case cmd.Name != upper:
		panic(fmt.Sprintf("respapi: command %q: write %q, in upper case; clients may use either", cmd.Name, upper))
	case cmd.Call == nil && cmd.Run == nil:
		panic(fmt.Sprintf("respapi: command %s has neither Call nor Run: set one", cmd.Name))
	}
}

// addSubcommands adds the subcommands that the docs list, so that their names and arity are checked
// before they are queued. The handler of the command answers them all.
func (cmd *command) addSubcommands() {
	for name, docs := range cmd.docs.subcommands() {
		if cmd.subcommands == nil {
			cmd.subcommands = make(map[string]*command)
		}
		sub := *cmd
		sub.name, sub.docs, sub.arity, sub.subcommands = cmd.name+"|"+strings.ToLower(name), docs, arityOf(docs), nil
		cmd.subcommands[name] = &sub
	}
}

// arityOf returns the arity in docs, or that of any number of arguments.
func arityOf(docs Docs) int {
	if arity := int(docs.arity()); arity != 0 {
		return arity
	}
	return -1
}

// ownCommands returns the commands of this package, with their docs from Redis.
func ownCommands(config Config) map[string]*command {
	docs, err := ReadDocs(captured)
	if err != nil {
		panic(fmt.Errorf("read docs.resp3: %w", err))
	}
	all := make(map[string]*command)
	for _, group := range []map[string]*command{
		connectionCommands(), clientCommands(config), transactionCommands(config), serverCommands(config), clusterCommands(config), quorateCommands(), subscribeCommands(config),
	} {
		maps.Copy(all, group)
	}
	for name, cmd := range all {
		cmd.name = strings.ToLower(name)
		if d, ok := docs[name]; ok && !cmd.hidden {
			cmd.docs = d
		}
		cmd.addDocs()
	}
	return all
}

// addDocs adds the docs of Redis to a command and its subcommands, without the subcommands that
// this server does not have.
func (cmd *command) addDocs() {
	if cmd.arity == 0 {
		cmd.arity = arityOf(cmd.docs)
	}
	if cmd.subcommands == nil {
		return
	}
	docs := cmd.docs.subcommands()
	var told []Docs
	for _, name := range slices.Sorted(maps.Keys(cmd.subcommands)) {
		sub := cmd.subcommands[name]
		sub.name = cmd.name + "|" + strings.ToLower(name)
		if d, ok := docs[name]; ok && !sub.hidden {
			sub.docs = d
		}
		if sub.documented() {
			told = append(told, sub.docs)
		}
		if sub.arity == 0 {
			sub.arity = arityOf(sub.docs)
		}
	}
	cmd.docs = cmd.docs.withSubcommands(told)
}

// nameBytesMax is the longest name that is looked up.
const nameBytesMax = 64

// upper writes a name in upper case to buffer, and returns nil if it is too long.
func upper(buffer *[nameBytesMax]byte, name []byte) []byte {
	if len(name) > len(buffer) {
		return nil
	}
	for i, b := range name {
		if 'a' <= b && b <= 'z' {
			b -= 'a' - 'A'
		}
		buffer[i] = b
	}
	return buffer[:len(name)]
}

// find returns the command that the first arguments name, or an error. Before authentication it
// does not say which commands of Redis are unsupported.
func (s *Server) find(args [][]byte, known bool) (*command, error) {
	var buffer [nameBytesMax]byte
	cmd, ok := s.commands[string(upper(&buffer, args[0]))]
	if !ok {
		return nil, unknownCommand(args, known)
	}
	if cmd.subcommands == nil || len(args) < 2 {
		return cmd, nil
	}
	sub, ok := cmd.subcommands[string(upper(&buffer, args[1]))]
	if !ok {
		return nil, unknownSubcommand(cmd, args)
	}
	return sub, nil
}

// unknownBytesMax is the longest part of an unknown argument in an error.
const unknownBytesMax = 128

// unknownCommand returns the error for an unknown command as Redis words it, or the reason why this
// server does not support a command of Redis.
func unknownCommand(args [][]byte, known bool) error {
	if text, ok := unsupported(string(bytes.ToUpper(args[0][:min(len(args[0]), nameBytesMax)]))); ok && known {
		return errorf("%s", text)
	} else if ok {
		return noAuth()
	}
	var shown strings.Builder
	for _, arg := range args[1:] {
		if shown.Len() >= unknownBytesMax {
			break
		}
		fmt.Fprintf(&shown, "'%s' ", cstring(arg, unknownBytesMax-shown.Len()))
	}
	return errorf("unknown command '%s', with args beginning with: %s", cstring(args[0], unknownBytesMax), shown.String())
}

func unknownSubcommand(cmd *command, args [][]byte) error {
	return errorf("unknown subcommand '%s'. Try %s HELP.", cstring(args[1], unknownBytesMax), strings.ToUpper(cmd.name))
}

// cstring returns what C would print of text: up to a zero byte, and at most n bytes.
func cstring(text []byte, n int) []byte {
	text, _, _ = bytes.Cut(text, []byte{0})
	return text[:min(n, len(text))]
}

// allowsManyArgs reports whether a command may have as many arguments as a list of keys: one whose
// docs or arity say so. ONCE and STALE may, because the command after them may.
func (s *Server) allowsManyArgs(name []byte) bool {
	var buffer [nameBytesMax]byte
	cmd, ok := s.commands[string(upper(&buffer, name))]
	return ok && (cmd.operation != nil || cmd.table != nil && cmd.arity < 0 || cmd.docs.infoField(infoLastKey).Int() < 0 ||
		cmd.name == "once" || cmd.name == "stale")
}

// isFrame reports whether a name is that of QUORATE EXECUTE.
func isFrame(name []byte) bool { return bytes.EqualFold(name, []byte("QUORATE")) }

// operationDocs returns the docs of an operation of the service.
func operationDocs(service *quorate.Service, op *quorate.Operation) Docs {
	access := "readonly"
	if op.Writes() {
		access = "write"
	}
	return NewDocs(op.Name(), -1, access, "generic",
		fmt.Sprintf("an operation of service %s; arguments: %s", service.Name(), bridge.Operation(op).Signature().Usage()))
}

// NewDocs returns the Docs of a command that Redis does not have. The arity is the number of
// arguments including the name, or, if negative, the minimum number. The flag is "write" or
// "readonly". COMMAND shows the group and the summary.
func NewDocs(name string, arity int, flag, group, summary string) Docs {
	none := resp.SetValue()
	return Docs{
		Info: resp.ArrayValue(resp.BulkValue(strings.ToLower(name)), resp.IntValue(int64(arity)), resp.SetValue(resp.SimpleValue(flag)),
			resp.IntValue(0), resp.IntValue(0), resp.IntValue(0), none, resp.ArrayValue(), resp.ArrayValue(), resp.ArrayValue()),
		Text: resp.MapValue(
			resp.BulkValue("summary"), resp.BulkValue(summary),
			resp.BulkValue("since"), resp.BulkValue("0.1.0"),
			resp.BulkValue("group"), resp.BulkValue(group)),
	}
}

// names returns the names of all documented commands, in order.
func (s *Server) names() []string {
	var names []string
	for _, name := range slices.Sorted(maps.Keys(s.commands)) {
		if s.commands[name].documented() {
			names = append(names, name)
		}
	}
	return names
}

// documented reports whether COMMAND lists the command.
func (cmd *command) documented() bool { return len(cmd.docs.Info.List()) > 0 }
