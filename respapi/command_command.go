package respapi

import (
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/internal/text/glob"
)

// commandCommands returns COMMAND.
func commandCommands() *command {
	return &command{
		handler: func(c *conn, _ [][]byte) {
			var infos []resp.Value
			for _, name := range c.server.names() {
				infos = append(infos, c.server.commands[name].docs.Info)
			}
			c.reply(resp.ArrayValue(infos...))
		},
		subcommands: map[string]*command{
			"COUNT":   {handler: func(c *conn, _ [][]byte) { c.reply(resp.IntValue(int64(len(c.server.names())))) }},
			"LIST":    {handler: commandList},
			"INFO":    {handler: commandInfo},
			"DOCS":    {handler: commandDocs},
			"GETKEYS": {handler: commandGetKeys},
			"HELP":    {handler: help},
		},
	}
}

// lookup finds a command by the name that COMMAND uses: get, or client|id. It does not find
// commands that only return an error.
func (s *Server) lookup(name []byte) (*command, bool) {
	first, second, within := strings.Cut(strings.ToUpper(string(name)), "|")
	cmd, ok := s.commands[first]
	if within && ok {
		cmd, ok = cmd.subcommands[second]
	}
	return cmd, ok && cmd.documented()
}

// commandInfo answers COMMAND INFO [name…].
func commandInfo(c *conn, args [][]byte) {
	names := args[2:]
	if len(names) == 0 {
		for _, name := range c.server.names() {
			names = append(names, []byte(name))
		}
	}
	infos := make([]resp.Value, len(names))
	for i, name := range names {
		if cmd, ok := c.server.lookup(name); ok {
			infos[i] = cmd.docs.Info
		}
	}
	c.reply(resp.ArrayValue(infos...))
}

// commandDocs answers COMMAND DOCS [name…].
func commandDocs(c *conn, args [][]byte) {
	names := args[2:]
	if len(names) == 0 {
		for _, name := range c.server.names() {
			names = append(names, []byte(name))
		}
	}
	var docs []resp.Value
	for _, name := range names {
		if cmd, ok := c.server.lookup(name); ok {
			docs = append(docs, resp.BulkValue(cmd.name), cmd.docs.Text)
		}
	}
	c.reply(resp.MapValue(docs...))
}

// commandList answers COMMAND LIST [FILTERBY MODULE|ACLCAT|PATTERN value].
func commandList(c *conn, args [][]byte) {
	wanted := func(*command) bool { return true }
	filtered := len(args) == 5 && isWord(args[2], "FILTERBY")
	switch {
	case len(args) == 2:
	case filtered && len(args[4]) > patternBytesMax:
		c.reply(ErrorReply(patternTooLong()))
		return
	case filtered && isWord(args[3], "MODULE"):
		wanted = func(*command) bool { return false }
	case filtered && isWord(args[3], "ACLCAT"):
		wanted = func(cmd *command) bool { return cmd.inCategory("@" + strings.ToLower(string(args[4]))) }
	case filtered && isWord(args[3], "PATTERN"):
		pattern := strings.ToLower(string(args[4]))
		wanted = func(cmd *command) bool { return glob.Match([]byte(pattern), []byte(cmd.name)) }
	default:
		c.reply(ErrorReply(syntaxError()))
		return
	}
	var list []resp.Value
	c.server.forEachCommand(func(cmd *command) {
		if wanted(cmd) {
			list = append(list, resp.BulkValue(cmd.name))
		}
	})
	c.reply(resp.ArrayValue(list...))
}

// patternBytesMax bounds a pattern for names of commands or settings: each name is matched with it.
const patternBytesMax = 1 << 10

func patternTooLong() error {
	return errorf("a pattern is over the limit of %d bytes", patternBytesMax)
}

// forEachCommand calls yield for all commands and subcommands in order.
func (s *Server) forEachCommand(yield func(*command)) {
	for _, name := range s.names() {
		cmd := s.commands[name]
		yield(cmd)
		for _, name := range slices.Sorted(maps.Keys(cmd.subcommands)) {
			if sub := cmd.subcommands[name]; sub.documented() {
				yield(sub)
			}
		}
	}
}

func (cmd *command) inCategory(name string) bool {
	return slices.ContainsFunc(cmd.docs.infoField(infoCategories).List(), func(v resp.Value) bool { return v.Text() == name })
}

// commandGetKeys answers COMMAND GETKEYS <command …>.
func commandGetKeys(c *conn, args [][]byte) {
	call := args[2:]
	cmd, err := c.server.find(call, true)
	switch {
	case err != nil:
		c.reply(ErrorReply(errorf("Invalid command specified")))
		return
	case cmd.docs.infoField(infoFirstKey).Int() == 0 && len(cmd.docs.infoField(infoKeySpecs).List()) == 0:
		c.reply(ErrorReply(errorf("The command has no key arguments")))
		return
	case !cmd.validArity(len(call)):
		c.reply(ErrorReply(errorf("Invalid number of arguments specified for command")))
		return
	}
	var keys []resp.Value
	for _, key := range cmd.docs.keysIn(call[1:]) {
		keys = append(keys, bulk(key))
	}
	if keys == nil && !strings.HasPrefix(cmd.name, "eval") {
		c.reply(ErrorReply(errorf("Invalid arguments specified for command")))
		return
	}
	c.reply(resp.ArrayValue(keys...))
}

// keyPlaces returns the positions of the keys among the arguments of a call.
func keyPlaces(d *Docs, arguments int) (places []int) {
	first, last, step := int(d.infoField(infoFirstKey).Int()), int(d.infoField(infoLastKey).Int()), int(d.infoField(infoKeyStep).Int())
	if last < 0 {
		last += arguments
	}
	for i := first; step > 0 && i <= min(last, arguments-1); i += step {
		places = append(places, i)
	}
	return places
}

// help answers the HELP subcommand from the docs of the other subcommands.
func help(c *conn, args [][]byte) {
	cmd := c.server.commands[strings.ToUpper(string(args[0]))]
	lines := []resp.Value{resp.SimpleValue(strings.ToUpper(cmd.name) + " <subcommand> [<arg> [value] [opt] ...]. Subcommands are:")}
	for _, name := range slices.Sorted(maps.Keys(cmd.subcommands)) {
		summary := cmd.subcommands[name].docs.field("summary").Text()
		if summary == "" {
			continue // it only returns an error
		}
		lines = append(lines, resp.SimpleValue(name), resp.SimpleValue("    "+strings.TrimSuffix(summary, ".")+"."))
	}
	c.reply(resp.ArrayValue(lines...))
}
