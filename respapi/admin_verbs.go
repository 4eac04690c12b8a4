package respapi

import (
	"encoding/json"
	"strconv"
	"strings"

	"github.com/quorate/quorate/internal/base/inner"
	"github.com/quorate/quorate/internal/calls/admin"
	"github.com/quorate/quorate/internal/resp"
)

// verbSyntax has the words between the name of a verb and its timeout.
var verbSyntax = map[admin.Argument]string{admin.Member: " <member>", admin.Voters: " <number>", admin.OptionalVoters: " [VOTERS <number>]"}

// addVerbs adds a subcommand of QUORATE for each administrative verb.
func addVerbs(subcommands map[string]*command) {
	for i, verb := range admin.Verbs(admin.Functions{}) {
		arity := -2
		if verb.Takes == admin.Member || verb.Takes == admin.Voters {
			arity = -3
		}
		subcommands[verb.Name] = &command{
			docs:    NewDocs("quorate|"+strings.ToLower(verb.Name), arity, "noscript", "server", verb.Summary),
			handler: func(c *conn, args [][]byte) { c.reply(c.administer(c.server.config.verbs()[i], args[2:])) },
		}
	}
}

// verbs returns the administrative verbs of a server: those of package server, or else those of the fields.
func (config *Config) verbs() []admin.Verb {
	if verbs := inner.Of(config); verbs != nil {
		return verbs
	}
	return admin.Verbs(admin.Functions{
		RemoveMember: config.RemoveMember, MakeLeader: config.MakeLeader, SetVoters: config.SetVoters,
		Init: config.Init, FinishUpgrade: config.FinishUpgrade,
	})
}

// administer runs a verb with the words after its name. The reply is its result as JSON, or OK if it has none.
func (c *conn) administer(verb admin.Verb, words [][]byte) resp.Value {
	if !verb.IsServed {
		return ErrorReply(errorf("this server cannot %s", verb.Ability))
	}
	request, words, err := readVerbArgument(verb, words)
	timeout := c.server.config.Timeout
	switch {
	case err != nil:
	case len(words) > 1:
		err = errorf("usage: QUORATE %s%s [<timeout in milliseconds>]", verb.Name, verbSyntax[verb.Takes])
	case len(words) == 1:
		timeout, err = readTimeout(words[0])
	}
	if err != nil {
		return ErrorReply(err)
	}
	ctx, cancel := c.callContext(timeout)
	defer cancel()
	result, err := verb.Run(ctx, inner.Of(c.server.config.Users), c.server.member.Cluster() != "", request)
	if err != nil {
		return ErrorReply(err)
	}
	if result == nil {
		return resp.SimpleValue("OK")
	}
	text, err := json.Marshal(result)
	if err != nil {
		return ErrorReply(err)
	}
	return resp.BulkValue(string(text))
}

// readVerbArgument reads the argument of a verb, and returns the remaining words. The arity has ensured a required word.
func readVerbArgument(verb admin.Verb, words [][]byte) (request admin.Request, rest [][]byte, err error) {
	switch {
	case verb.Takes == admin.Member:
		return admin.Request{Member: string(words[0])}, words[1:], nil
	case verb.Takes == admin.Voters:
	case verb.Takes == admin.OptionalVoters && len(words) >= 2 && strings.EqualFold(string(words[0]), "VOTERS"):
		words = words[1:]
	default:
		return request, words, nil
	}
	if request.Voters, err = strconv.Atoi(string(words[0])); err != nil || request.Voters < 1 {
		return request, nil, errorf("the number of voters must be a positive integer, such as 3 or 5")
	}
	return request, words[1:], nil
}
