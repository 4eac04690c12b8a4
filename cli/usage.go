package cli

import (
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/settings"
)

// cobraFailure returns the failure for an error of cobra.
func (p *program) cobraFailure(cmd *cobra.Command, err error) *failure.Error {
	text := strings.Join(strings.Fields(err.Error()), " ")
	if rest, ok := strings.CutPrefix(text, "unknown command "); ok {
		if quoted, err := strconv.QuotedPrefix(rest); err == nil {
			name, _ := strconv.Unquote(quoted) // always valid
			return p.unknownCommand(cmd.Root(), name)
		}
	}
	// cobra reads the flags before it finds that a word is no subcommand, and the flag is then the wrong thing to blame.
	if words := cmd.Flags().Args(); len(words) > 0 && cmd.HasSubCommands() && cmd.Use == cmd.Name() && cmd.HasParent() {
		return settings.Unexpected(cmd, words[0])
	}
	if !cmd.Runnable() {
		return failure.Usage("%s; see: %s --help", text, cmd.CommandPath())
	}
	return failure.Usage("%s; usage: %s", text, cmd.UseLine())
}

// foreignNames has the names that Redis and etcdctl use for our operations, in capitals, and for our commands.
var foreignNames = map[string]string{
	"PUT": "set setex psetex setnx", "MPUT": "mset msetnx", "GETPUT": "getset", "DELETE": "del unlink rm",
	"INC": "incr incrby decr decrby", "INCFLOAT": "incrbyfloat", "SCAN": "keys ls", "SIZE": "dbsize", "FLUSH": "flushdb",
	"LENGTH": "strlen", "RANGE": "getrange", "EXPIRE": "pexpire expireat pexpireat", "TTL": "pttl", "TXN": "multi",
	"REDIS":  "hset hget hgetall hdel lpush rpush lpop rpop lrange sadd srem smembers zadd zrem zrange xadd xrange",
	"status": "info endpoint", "health": "ping", "backup": "snapshot save bgsave", "users": "acl role",
	"members make-leader": "move-leader",
}

// equivalentOf returns the command for a name in foreignNames, or "" if the program has none.
func (p *program) equivalentOf(name string) string {
	for ours, theirs := range foreignNames {
		if !slices.Contains(strings.Fields(theirs), strings.ToLower(name)) {
			continue
		}
		if ours == strings.ToUpper(ours) {
			return p.commandOf[ours]
		}
		return ours
	}
	return ""
}

// unknownCommand returns the failure of a command that does not exist, with its equivalent or the most similar commands.
func (p *program) unknownCommand(root *cobra.Command, name string) *failure.Error {
	f := failure.Usage("there is no command %.40q", name)
	if advice := p.kvAdvice(name); advice != "" {
		f.Message += ": " + advice
	}
	if equivalent := p.equivalentOf(name); equivalent != "" {
		f.Hint = "Did you mean " + equivalent + "?"
	}
	for distance := 1; distance <= 2 && f.Hint == ""; distance++ {
		root.SuggestionsMinimumDistance = distance
		if similar := root.SuggestionsFor(name); len(similar) > 0 {
			f.Hint = "Did you mean " + strings.Join(similar[:min(len(similar), 3)], " or ") + "?"
		}
	}
	if f.Hint == "" {
		f.Hint = "For all commands: " + root.CommandPath() + " --help"
	}
	return f
}
