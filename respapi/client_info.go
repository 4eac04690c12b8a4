package respapi

import (
	"cmp"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/auth"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/resp"
)

// clientInfo is what CLIENT LIST and CLIENT INFO show of a connection.
type clientInfo struct {
	id            uint64
	remote, local string
	began         time.Time

	last     atomic.Int64 // unix nanoseconds of the last call
	database atomic.Int32
	cmd      atomic.Pointer[command]
	session  atomic.Pointer[auth.Session]

	mu                  sync.Mutex // guards the fields below
	name                string
	library, libVersion string
	version             resp.Version
	queued              int // calls after MULTI, -1 outside
	watched             int
	subscriptions       map[subscriptionKind]int
	tracking            *trackingOptions // nil without tracking
}

// init sets what is known when the connection is made.
func (l *clientInfo) init(id uint64, nc net.Conn) {
	l.id, l.remote, l.local = id, addressOf(nc.RemoteAddr()), addressOf(nc.LocalAddr())
	l.began, l.version, l.queued = time.Now(), resp.RESP2, -1
	l.last.Store(l.began.UnixNano())
}

func addressOf(a net.Addr) string {
	if a == nil {
		return ""
	}
	return a.String()
}

// user returns the name of the user. Before a login it is default, as in Redis.
func (l *clientInfo) user() string { return cmp.Or(l.session.Load().User(), acl.Default) }

// touch notes the time of the last call.
func (l *clientInfo) touch() { l.last.Store(time.Now().UnixNano()) }

// setLastCommand notes the last command.
func (l *clientInfo) setLastCommand(cmd *command) { l.cmd.Store(cmd) }

// setName changes the name.
func (l *clientInfo) setName(name string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.name = name
}

// clientName returns the name that the client gave itself.
func (l *clientInfo) clientName() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.name
}

// setVersion changes the version of the protocol.
func (l *clientInfo) setVersion(version resp.Version) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.version = version
}

// setTransaction notes the number of queued calls, -1 outside of a transaction, and of watched
// keys.
func (l *clientInfo) setTransaction(queued, watched int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.queued, l.watched = queued, watched
}

// setSubscriptions notes the number of subscriptions.
func (l *clientInfo) setSubscriptions(counts map[subscriptionKind]int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.subscriptions = counts
}

// setTracking notes the options of CLIENT TRACKING.
func (l *clientInfo) setTracking(options *trackingOptions) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.tracking = options
}

// libraryName returns the name that the client library gave itself.
func (l *clientInfo) libraryName() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.library
}

// listens reports whether the client has subscriptions, and whether it has CLIENT TRACKING ON.
func (l *clientInfo) listens() (subscribed, tracking bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.subscriptions) > 0, l.tracking != nil
}

// line returns the line of CLIENT LIST. Fields without a meaning here have the values of a new
// client in Redis.
func (l *clientInfo) line() string {
	now := time.Now()
	cmd, flags := "NULL", "N"
	if last := l.cmd.Load(); last != nil {
		cmd = last.name
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.queued >= 0 {
		flags = "x"
	}
	if len(l.subscriptions) > 0 {
		flags = "P"
	}
	redirect := int64(-1)
	if l.tracking != nil {
		flags, redirect = strings.TrimPrefix(flags, "N")+"t", int64(l.tracking.redirect)
	}
	if l.tracking != nil && l.tracking.broadcast {
		flags += "B"
	}
	return fmt.Sprintf("id=%d addr=%s laddr=%s fd=-1 name=%s age=%d idle=%d flags=%s db=%d sub=%d psub=%d ssub=%d multi=%d watch=%d "+
		"qbuf=0 qbuf-free=0 argv-mem=0 multi-mem=0 rbs=0 rbp=0 obl=0 oll=0 omem=0 tot-mem=0 events=r cmd=%s user=%s redir=%d resp=%d "+
		"lib-name=%s lib-ver=%s",
		l.id, l.remote, l.local, l.name, seconds(now.Sub(l.began)), seconds(now.Sub(time.Unix(0, l.last.Load()))), flags, l.database.Load(),
		l.subscriptions[toChannel], l.subscriptions[toPattern], l.subscriptions[toShard], l.queued, l.watched,
		cmd, l.user(), redirect, l.version, l.library, l.libVersion)
}

func seconds(d time.Duration) int64 { return max(0, int64(d/time.Second)) }

// setInfo answers CLIENT SETINFO <LIB-NAME | LIB-VER> <value> in the words of Redis 7.2, which
// introduced it.
func setInfo(c *conn, args [][]byte) {
	field := strings.ToLower(string(args[2]))
	value := string(args[3])
	switch {
	case field != "lib-name" && field != "lib-ver":
		c.reply(ErrorReply(errorf("Unrecognized option '%s'", cstring(args[2], unknownBytesMax))))
		return
	case !printable(args[3]) || len(value) > clientNameBytesMax:
		c.reply(ErrorReply(errorf("%s cannot contain spaces, newlines or special characters.", field)))
		return
	}
	c.info.mu.Lock()
	if field == "lib-name" {
		c.info.library = value
	} else {
		c.info.libVersion = value
	}
	c.info.mu.Unlock()
	c.replyOK()
}
