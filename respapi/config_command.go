package respapi

import (
	"slices"
	"strconv"
	"strings"

	"github.com/quorate/quorate/internal/base/inner"
	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/internal/text/glob"
)

// configCommands returns CONFIG.
func configCommands(config Config) *command {
	return &command{subcommands: map[string]*command{
		"GET":       {handler: configGet},
		"RESETSTAT": {handler: resetCounters},
		"HELP":      {handler: help},
		"SET":       {handler: configSet, arity: -4, hidden: config.Table.Events == nil},
		// This only returns an error.
		"REWRITE": {handler: func(c *conn, _ [][]byte) {
			c.reply(ErrorReply(errorf("The server is running without a config file")))
		}, arity: 2, hidden: true},
	}}
}

// setting is a parameter that clients ask for, with its value here.
type setting struct{ name, value string }

// settings returns all parameters.
func (s *Server) settings() []setting {
	password := ""
	if _, open := inner.Of(s.config.Users).Anonymous(""); !open {
		password = "(set)" // never send the password
	}
	return []setting{
		{"appendfsync", "always"},
		{"appendonly", "yes"},
		{"bind", ""},
		{"client-output-buffer-limit", "normal 0 0 0 slave 0 0 0 pubsub 0 0 0"},
		{"cluster-enabled", []string{"no", "yes"}[s.clusterEnabled()]},
		{"databases", strconv.Itoa(s.databases)},
		{"hz", "10"},
		{"io-threads", "1"},
		{"lazyfree-lazy-expire", "no"},
		{"maxclients", strconv.Itoa(s.config.MaxClients)},
		{"maxmemory", "0"},
		{"maxmemory-policy", "noeviction"},
		{"min-replicas-to-write", strconv.Itoa(s.config.otherCopies())},
		{eventsSetting, ""}, // read only if it is asked for
		{"port", s.port()},
		{"proto-max-bulk-len", strconv.Itoa(s.limitsAfterAuth.BulkBytes)},
		{"protected-mode", "no"},
		{"requirepass", password},
		{"save", ""},
		{"slowlog-log-slower-than", "-1"},
		{"slowlog-max-len", "0"},
		{"tcp-keepalive", "60"},
		{"timeout", strconv.Itoa(int(s.config.IdleTimeout.Seconds()))},
		{"tracking-table-max-keys", "0"},
	}
}

// otherCopies returns how many other nodes surely have each acknowledged write: a majority has it,
// including this node or another one.
func (config *Config) otherCopies() int { return max(0, config.Voters()/2) }

// port returns the port of the listener.
func (s *Server) port() string {
	_, port, ok := cutLast(addressOf(s.Addr()), ":")
	if !ok {
		return "0"
	}
	return port
}

// cutLast is strings.Cut at the last separator.
func cutLast(text, separator string) (before, after string, found bool) {
	i := strings.LastIndex(text, separator)
	if i < 0 {
		return text, "", false
	}
	return text[:i], text[i+len(separator):], true
}

// configGet answers CONFIG GET <pattern…>.
func configGet(c *conn, args [][]byte) {
	if slices.ContainsFunc(args, func(pattern []byte) bool { return len(pattern) > patternBytesMax }) {
		c.reply(ErrorReply(patternTooLong()))
		return
	}
	var found []resp.Value
	for _, one := range c.server.settings() {
		for _, pattern := range args[2:] {
			if one.matches(strings.ToLower(string(pattern))) {
				if one.name == eventsSetting {
					one.value = c.server.eventClasses()
				}
				found = append(found, resp.BulkValue(one.nameFor(string(pattern))), resp.BulkValue(one.value))
				break
			}
		}
	}
	c.reply(resp.MapValue(found...))
}

// matches reports whether a pattern selects the setting. Without a wildcard it is compared as it
// is, also with a backslash.
func (s setting) matches(pattern string) bool {
	if !strings.ContainsAny(pattern, "*?[") {
		return pattern == s.name
	}
	return glob.Match([]byte(pattern), []byte(s.name))
}

// nameFor returns the name in the reply: as in the request if that has the whole name.
func (s setting) nameFor(pattern string) string {
	if strings.EqualFold(pattern, s.name) {
		return pattern
	}
	return s.name
}

// configSet answers CONFIG SET <name> <value> …. It refuses all but one with the error that Redis has for
// parameters that cannot change at run time.
func configSet(c *conn, args [][]byte) {
	if len(args)%2 != 0 {
		c.reply(ErrorReply(syntaxError()))
		return
	}
	for i := 2; i < len(args); i += 2 {
		var err error
		switch name := string(cstring(args[i], unknownBytesMax)); {
		case !slices.ContainsFunc(c.server.settings(), func(one setting) bool { return one.name == strings.ToLower(name) }):
			err = errorf("Unknown option or number of arguments for CONFIG SET - '%s'", name)
		case !isWord(args[i], eventsSetting) || c.server.config.Table.Events == nil:
			err = configFailed(name, "can't set immutable config")
		case i > 2:
			err = configFailed(name, "duplicate parameter")
		default:
			continue
		}
		c.reply(ErrorReply(err))
		return
	}
	c.reply(c.setEventClasses(string(args[3])))
}

func configFailed(name, why string) error {
	return errorf("CONFIG SET failed (possibly related to argument '%s') - %s", name, why)
}

// resetCounters answers CONFIG RESETSTAT.
func resetCounters(c *conn, _ [][]byte) {
	n := &c.server.stats
	n.connections.Store(0)
	n.rejected.Store(0)
	n.commands.Store(0)
	n.errors.Store(0)
	c.server.errorStats.reset()
	c.server.forEachCommand(func(cmd *command) { cmd.stats.reset() })
	c.replyOK()
}
