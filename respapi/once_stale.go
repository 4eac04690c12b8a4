package respapi

import (
	"math"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/text/notation"
)

// callOptions are the values of ONCE, STALE and QUORATE WAIT.
type callOptions struct {
	id       quorate.CallID
	staleMax time.Duration
	wait     time.Duration
}

// handleOptions answers ONCE, STALE and QUORATE WAIT: it takes them from the front of a command, in any order,
// and adds the command to the pipeline.
func handleOptions(c *conn, args [][]byte) {
	var with callOptions
	for {
		if isWord(args[0], "QUORATE") {
			args = args[1:]
		}
		cmd, err := c.unwrap(&with, args)
		switch args = args[2:]; {
		case err != nil:
			c.flush()
			if first, found := c.recallUnknown(with.id, args, err); found {
				c.reply(first)
			} else {
				c.reject(cmd, err)
			}
		case cmd.isOption():
			continue
		case cmd.name == "exec":
			c.flush()
			c.exec(with.id)
		case with.staleMax == 0 && c.sendsAway():
			c.flush()
			c.reject(cmd, c.redirect(cmd, args))
		case with.wait > 0:
			c.flush()
			c.addCall(cmd, args, with)
			c.flush()
		default:
			c.addCall(cmd, args, with)
		}
		return
	}
}

// unwrap parses one option, and returns the command after it, or why the option is not
// allowed there.
func (c *conn) unwrap(with *callOptions, args [][]byte) (*command, error) {
	if err := with.parse(args); err != nil {
		return nil, err
	}
	cmd, err := c.server.find(args[2:], c.authenticated)
	if err == nil {
		err = c.check(cmd, args[2:])
	}
	switch {
	case err != nil:
		return cmd, err
	case cmd.isOption(), cmd.name == "exec" && with.staleMax == 0 && with.wait == 0:
		return cmd, nil
	case with.wait > 0 && (!cmd.runsAsCall(args[2:]) || c.queue != nil):
		return nil, errorf("QUORATE WAIT needs a command that is a single call, outside of a transaction")
	case !cmd.runsAsCall(args[2:]):
		return nil, errorf("ONCE and STALE need a command that is a single call, and %s is not", cmd.name)
	case c.queue != nil:
		return nil, errorf("ONCE and STALE are not allowed in a transaction: write ONCE before EXEC")
	}
	return cmd, nil
}

// leadingID returns the id among the options in front of a command that may write, or "".
func leadingID(args [][]byte) quorate.CallID {
	if len(args) > 3 && isWord(args[0], "QUORATE") && isWord(args[1], "WAIT") {
		args = args[3:]
	}
	var with callOptions
	if len(args) < 2 || !isWord(args[0], "ONCE") || with.parse(args) != nil {
		return ""
	}
	return with.id
}

// isOption reports whether the command is an option of the command after it.
func (cmd *command) isOption() bool {
	return cmd.name == "once" || cmd.name == "stale" || cmd.name == "quorate|wait"
}

// parse parses ONCE, STALE or WAIT, which have one argument.
func (o *callOptions) parse(args [][]byte) error {
	var buffer [nameBytesMax]byte
	if string(upper(&buffer, args[0])) == "ONCE" {
		switch {
		case o.id != "":
			return errorf("ONCE is given twice")
		case len(args[1]) == 0 || len(args[1]) > quorate.CallIDBytesMax:
			return errorf("the id has %d bytes, want 1 to %d", len(args[1]), quorate.CallIDBytesMax)
		}
		o.id = quorate.CallID(args[1])
		return nil
	}
	if isWord(args[0], "WAIT") {
		if o.wait != 0 {
			return errorf("QUORATE WAIT is given twice")
		}
		var err error
		o.wait, err = readWait(args[1])
		return err
	}
	age, ok := notation.Milliseconds(string(args[1]))
	switch {
	case o.staleMax != 0:
		return errorf("STALE is given twice")
	case !ok || age == 0:
		return errorf("the age must be a number of milliseconds from 1 to %d", math.MaxInt64/time.Millisecond)
	}
	o.staleMax = age
	return nil
}
