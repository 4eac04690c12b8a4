package respapi

import (
	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/inner"
	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/values"
)

// aclCommands returns ACL.
func aclCommands() *command {
	all := map[string]*command{
		"HELP":   {handler: help},
		"DRYRUN": {handler: aclDryRun},
		"SAVE":   {handler: func(c *conn, _ [][]byte) { c.replyOK() }}, // each change is on disk already
		"AUDIT":  {handler: aclCommand, docs: NewDocs("acl|audit", 2, "admin", "server", "Returns the latest administrative actions")},
	}
	for _, name := range []string{"CAT", "DELUSER", "GENPASS", "GETUSER", "LIST", "SETUSER", "USERS", "WHOAMI"} {
		all[name] = &command{handler: aclCommand}
	}
	return &command{subcommands: all}
}

// aclCommand passes a subcommand to package auth.
func aclCommand(c *conn, args [][]byte) {
	var words []string
	for _, arg := range args[1:] {
		words = append(words, string(arg))
	}
	ctx, cancel := c.callContext(c.server.config.Timeout)
	defer cancel()
	result, err := c.server.config.Users.Command(ctx, words...)
	if result.Kind() == values.KindBool {
		c.replyOK()
		return
	}
	c.reply(Answer(quorate.Reply{Value: result, Err: err}))
}

// aclDryRun answers ACL DRYRUN <user> <command> [<argument> …].
func aclDryRun(c *conn, args [][]byte) {
	switch verdict, err := c.dryRun(string(args[2]), args[3:]); {
	case err != nil:
		c.reply(ErrorReply(err))
	case verdict == "OK":
		c.replyOK()
	default:
		c.reply(Bulk(verdict))
	}
}

func (c *conn) dryRun(user string, args [][]byte) (verdict string, err error) {
	cmd, err := c.server.find(args, true)
	switch {
	case err != nil:
		return "", err
	case !cmd.validArity(len(args)):
		return "", errorf("wrong number of arguments for '%s' command", cmd.name)
	case !cmd.replicated() || !cmd.queueable():
		return "", errorf("DRYRUN requires a command that reads or writes data")
	}
	one := pendingCall{cmd: cmd, args: args[1:], database: c.database}
	c.server.prepare(&one)
	if _, settled := one.refused.(*resp.Settled); settled {
		return "OK", nil
	}
	if one.refused != nil {
		return "", one.refused
	}
	ctx, cancel := c.callContext(c.server.config.Timeout)
	defer cancel()
	return inner.Of(c.server.config.Users).DryRun(ctx, user, one.call)
}
