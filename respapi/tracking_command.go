package respapi

import (
	"cmp"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/resp"
)

// trackingOptions are those of CLIENT TRACKING ON.
type trackingOptions struct {
	broadcast, optIn, optOut, noLoop bool
	// redirect is the id of the client that gets the invalidations, or 0.
	redirect uint64
	prefixes []string
}

// prefixesMax bounds the prefixes of a client, each of which is compared with the others. prefixBytesMax bounds
// their length, and so the lookups for each write.
const prefixesMax, prefixBytesMax = 1024, 256

// tracking answers CLIENT TRACKING <ON | OFF> [REDIRECT id] [PREFIX prefix …] [BCAST] [OPTIN] [OPTOUT] [NOLOOP].
func tracking(c *conn, args [][]byte) {
	options, err := c.readTrackingOptions(args[3:])
	switch {
	case err != nil:
	case isWord(args[2], "OFF"):
		c.endTracking()
	case !isWord(args[2], "ON"):
		err = syntaxError()
	case c.server.config.Table.Changes == nil:
		err = errorf("client-side caching is not supported")
	default:
		err = c.beginTracking(options)
	}
	if err != nil {
		c.reply(ErrorReply(err))
		return
	}
	c.replyOK()
}

func (c *conn) readTrackingOptions(args [][]byte) (o trackingOptions, err error) {
	for ; len(args) > 0; args = args[1:] {
		switch name := strings.ToUpper(string(args[0])); {
		case name == "BCAST":
			o.broadcast = true
		case name == "OPTIN":
			o.optIn = true
		case name == "OPTOUT":
			o.optOut = true
		case name == "NOLOOP":
			o.noLoop = true
		case name == "PREFIX" && len(args) > 1:
			args = args[1:]
			o.prefixes = append(o.prefixes, string(args[0]))
		case name == "REDIRECT" && len(args) > 1 && o.redirect != 0:
			return o, errorf("A client can only redirect to a single other client")
		case name == "REDIRECT" && len(args) > 1:
			args = args[1:]
			if o.redirect, err = c.readRedirect(args[0]); err != nil {
				return o, err
			}
		default:
			return o, syntaxError()
		}
	}
	return o, nil
}

// readRedirect parses the id of a client that may get the invalidations of c.
func (c *conn) readRedirect(arg []byte) (uint64, error) {
	id, err := integer(arg)
	if err != nil {
		return 0, err
	}
	c.server.mu.Lock()
	to := c.server.conns[uint64(id)]
	c.server.mu.Unlock()
	switch {
	case to == nil:
		return 0, errorf("The client ID you want redirect to does not exist")
	case !c.sameUser(to):
		return 0, &Error{Prefix: prefixRight, Text: "the client you want redirect to is not logged in as this user"}
	}
	return to.id, nil
}

// check returns why the options are invalid for a client with a tracker, which may be nil.
func (o trackingOptions) check(t *tracker) error {
	const reenable = " before disabling tracking for this client, and then re-enabling it with a different mode."
	var has trackingOptions
	if t != nil {
		has = t.trackingOptions
	}
	switch {
	case !o.broadcast && len(o.prefixes) > 0:
		return errorf("PREFIX option requires BCAST mode to be enabled")
	case t != nil && has.broadcast != o.broadcast:
		return errorf("You can't switch BCAST mode on/off" + reenable)
	case o.broadcast && (o.optIn || o.optOut):
		return errorf("OPTIN and OPTOUT are not compatible with BCAST")
	case o.optIn && o.optOut:
		return errorf("You can't specify both OPTIN mode and OPTOUT mode")
	case o.optIn && has.optOut || o.optOut && has.optIn:
		return errorf("You can't switch OPTIN/OPTOUT mode" + reenable)
	case len(has.prefixes)+len(o.prefixes) > prefixesMax, slices.ContainsFunc(o.prefixes, func(p string) bool { return len(p) > prefixBytesMax }):
		return errorf("a client can track at most %d prefixes, of up to %d bytes each", prefixesMax, prefixBytesMax)
	}
	for i, prefix := range o.prefixes {
		if err := checkOverlap(prefix, "an existing", has.prefixes); err != nil {
			return err
		}
		if err := checkOverlap(prefix, "another provided", o.prefixes[i+1:]); err != nil {
			return err
		}
	}
	return nil
}

func checkOverlap(prefix, kind string, others []string) error {
	for _, other := range others {
		if strings.HasPrefix(prefix, other) || strings.HasPrefix(other, prefix) {
			return errorf("Prefix '%s' overlaps with %s prefix '%s'. Prefixes for a single client must not overlap.",
				cstring([]byte(prefix), unknownBytesMax), kind, cstring([]byte(other), unknownBytesMax))
		}
	}
	return nil
}

// beginTracking turns tracking on, or changes its options.
func (c *conn) beginTracking(options trackingOptions) error {
	s, t := c.server, c.tracker
	if err := options.check(t); err != nil {
		return err
	}
	if user := c.rights(); options.broadcast && (user == nil || !c.mayListen(user)) {
		return &Error{Prefix: prefixRight, Text: "this user has no permissions to run the 'subscribe' command, which BCAST needs"}
	}
	if t == nil {
		table := s.invalidator.caches
		t = &tracker{conn: c, table: table, tracked: table.memory.Account(c.address), queued: c.replies.Sibling(), keys: make(map[string]struct{})}
	}
	if options.broadcast && len(options.prefixes) == 0 && !slices.Contains(t.prefixes, "") {
		options.prefixes = []string{""}
	}
	if !t.tracked.Grow(invalidation{keys: options.prefixes}.size() + trackedBytes*len(options.prefixes)) {
		return &Error{Prefix: prefixAgain, Text: "per-client limit on tracked keys exceeded"}
	}
	if c.tracker == nil {
		s.invalidator.acquire()
		s.invalidator.awaitNewest() // or it hears of older writes, and its reads wait longer
		c.tracker, t.user = t, c.rights()
	}
	t.caching = false
	s.mu.Lock() // the other connection cannot end meanwhile
	defer s.mu.Unlock()
	t.table.configure(t, options, s.conns[cmp.Or(options.redirect, c.id)])
	c.info.setTracking(&options)
	return nil
}

// endTracking turns tracking off.
func (c *conn) endTracking() {
	if c.tracker == nil {
		return
	}
	c.tracker.table.remove(c.tracker)
	c.server.invalidator.release()
	c.tracker = nil
	c.info.setTracking(nil)
}

// caching answers CLIENT CACHING <YES | NO>.
func caching(c *conn, args [][]byte) {
	var err error
	switch t, yes, no := c.tracker, isWord(args[2], "YES"), isWord(args[2], "NO"); {
	case t == nil:
		err = errorf("CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled")
	case yes && !t.optIn:
		err = errorf("CLIENT CACHING YES is only valid when tracking is enabled in OPTIN mode.")
	case no && !t.optOut:
		err = errorf("CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT mode.")
	case !yes && !no:
		err = syntaxError()
	default:
		t.caching = true
		c.replyOK()
		return
	}
	c.reply(ErrorReply(err))
}

// redirection returns what CLIENT GETREDIR answers: the id of a client, 0 for none, -1 without tracking.
func (c *conn) redirection() resp.Value {
	if c.tracker == nil {
		return resp.IntValue(-1)
	}
	return resp.IntValue(int64(c.tracker.redirect))
}

// trackingInfo answers CLIENT TRACKINGINFO.
func trackingInfo(c *conn, _ [][]byte) {
	flags, prefixes := []resp.Value{resp.BulkValue("off")}, []resp.Value{}
	if t := c.tracker; t != nil {
		t.table.mu.Lock()
		set := []bool{true, t.broadcast, t.optIn, t.optIn && t.caching, t.optOut, t.optOut && t.caching, t.noLoop, t.broken}
		t.table.mu.Unlock()
		flags = nil
		for i, name := range []string{"on", "bcast", "optin", "caching-yes", "optout", "caching-no", "noloop", "broken_redirect"} {
			if set[i] {
				flags = append(flags, resp.BulkValue(name))
			}
		}
		for _, prefix := range t.prefixes {
			prefixes = append(prefixes, resp.BulkValue(prefix))
		}
	}
	c.reply(resp.MapValue(
		resp.BulkValue("flags"), resp.SetValue(flags...),
		resp.BulkValue("redirect"), c.redirection(),
		resp.BulkValue("prefixes"), resp.ArrayValue(prefixes...),
	))
}
