package respapi

import "github.com/quorate/quorate/internal/resp"

// clientCommands returns CLIENT.
func clientCommands(config Config) map[string]*command {
	untracked := config.Table.Changes == nil // then two only return errors
	return map[string]*command{"CLIENT": {subcommands: map[string]*command{
		"ID":      {handler: func(c *conn, _ [][]byte) { c.reply(resp.IntValue(int64(c.id))) }},
		"INFO":    {handler: func(c *conn, _ [][]byte) { c.reply(resp.VerbatimValue("txt", c.info.line()+"\n")) }},
		"LIST":    {handler: clientList},
		"GETNAME": {handler: func(c *conn, _ [][]byte) { c.reply(optionalText(c.info.clientName())) }},
		"SETNAME": {handler: setName},
		"SETINFO": {handler: setInfo, arity: 4},
		"REPLY":   {handler: clientReply},
		"KILL":    {handler: clientKill},
		"NO-EVICT": {handler: func(c *conn, args [][]byte) {
			if !isWord(args[2], "ON") && !isWord(args[2], "OFF") {
				c.reply(ErrorReply(syntaxError()))
				return
			}
			c.replyOK() // no client is ever evicted
		}},
		"GETREDIR":     {handler: func(c *conn, _ [][]byte) { c.reply(c.redirection()) }},
		"TRACKINGINFO": {handler: trackingInfo},
		"TRACKING":     {handler: tracking, arity: -3, hidden: untracked},
		"CACHING":      {handler: caching, arity: 3, hidden: untracked},
		"HELP":         {handler: help},
	}}}
}

func setName(c *conn, args [][]byte) {
	if err := checkName(args[2]); err != nil {
		c.reply(ErrorReply(err))
		return
	}
	c.info.setName(string(args[2]))
	c.replyOK()
}

func clientReply(c *conn, args [][]byte) {
	switch {
	case isWord(args[2], "ON"):
		c.replyMode.off, c.replyMode.skip = false, false
		c.replyOK()
	case isWord(args[2], "OFF"):
		c.replyMode.off = true
	case isWord(args[2], "SKIP"):
		c.replyMode.next = !c.replyMode.off
	default:
		c.reply(ErrorReply(syntaxError()))
	}
}
