package respapi

import (
	"bytes"
	"slices"
	"strings"
	"sync"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/internal/text/glob"
)

// subscription is a name to which a client has subscribed.
type subscription struct {
	kind subscriptionKind
	name string
}

const (
	// ChannelBytesMax is the maximum length of a channel name, and channelPatternMax the maximum length of a
	// pattern. With these limits, a match takes at most half a millisecond.
	ChannelBytesMax, channelPatternMax = 1024, 256
	// subscriptionsBytesMax bounds the cost of all subscriptions: 64,000 channels or more, or 8,192 patterns.
	subscriptionsBytesMax = 96 << 20
)

// cost returns the memory of a subscription, and more for a pattern, which each message is compared with.
func (s subscription) cost() int64 {
	if s.kind == toPattern {
		return 12 << 10
	}
	return int64(512 + len(s.name))
}

func (s subscription) matches(channel string) bool {
	return s.kind != toPattern || glob.Match([]byte(s.name), []byte(channel))
}

// delivery is a message for a subscription, if that matches its channel.
type delivery struct {
	to       subscription
	channel  string
	revision uint64
	message  resp.Value
}

// cost returns the memory of a delivery. Its text is left out, because all subscribers share it.
func (d delivery) cost() int { return 256 + len(d.channel) }

// subscriptionKind is how a name selects messages. It is the word before "subscribe" and "message" in
// the replies.
type subscriptionKind string

const (
	toChannel subscriptionKind = ""
	toPattern subscriptionKind = "p"
	toShard   subscriptionKind = "s"
)

// subscriber sends messages to one client, beside the replies to its commands.
type subscriber struct {
	conn *conn
	// names holds the revision of the state when the client subscribed. Older messages are not for it.
	names map[subscription]uint64 // guarded by pubsub.mu
	// kinds counts the names.
	kinds map[subscriptionKind]int // guarded by pubsub.mu
	// notified counts the names that may get keyspace notifications, and listens is true while the invalidator runs
	// for them. The goroutine of conn owns both.
	notified int
	listens  bool
	// memory is that of the deliveries until they are written.
	memory *share.Account

	mu    sync.Mutex // guards the fields below
	queue []delivery
	bytes int
	// ready has an element if the queue has.
	ready chan struct{}
	ended chan struct{}
}

// messageBytesMax bounds the messages that wait for a client, for each MiB of the size limit. One that reads more slowly is disconnected,
// as Redis does it, and so is one whose address has its share of the memory.
const messageBytesMax = 8 << 20

// add queues a message.
func (s *subscriber) add(m delivery) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.bytes += m.message.Size(); s.bytes > bridge.Scaled(s.conn.server.config.Service, messageBytesMax) || !s.memory.Grow(m.cost()) {
		_ = s.conn.net.Close() // the goroutine of the connection notices
		return
	}
	s.queue = append(s.queue, m)
	select {
	case s.ready <- struct{}{}:
	default:
	}
}

// take returns the queued messages.
func (s *subscriber) take() []delivery {
	s.mu.Lock()
	defer s.mu.Unlock()
	queue := s.queue
	s.queue, s.bytes = nil, 0
	return queue
}

// run writes messages until the connection ends.
func (s *subscriber) run() {
	defer s.memory.Close()
	for {
		select {
		case <-s.ready:
		case <-s.ended:
			return
		}
		if s.write(s.take()) != nil {
			_ = s.conn.net.Close() // the goroutine of the connection notices
			return
		}
	}
}

// write writes messages between the replies.
func (s *subscriber) write(list []delivery) error {
	cost, newest := 0, uint64(0)
	for _, m := range list {
		cost, newest = cost+m.cost(), max(newest, m.revision)
	}
	defer s.memory.Shrink(cost)
	list = slices.DeleteFunc(list, func(m delivery) bool { return !m.to.matches(m.channel) })
	c := s.conn
	if len(c.out.senders()) > 0 {
		c.catchUp(newest)
	}
	return c.out.pushMessages(list)
}

// subscribeCommands returns the commands that receive messages.
func subscribeCommands(config Config) map[string]*command {
	if config.Table.Messages == nil {
		return nil
	}
	all := map[string]*command{"PUBSUB": {subcommands: map[string]*command{
		"CHANNELS":      {handler: func(c *conn, args [][]byte) { c.listChannels(toChannel, args) }},
		"SHARDCHANNELS": {handler: func(c *conn, args [][]byte) { c.listChannels(toShard, args) }},
		"NUMSUB":        {handler: func(c *conn, args [][]byte) { c.countSubscribers(toChannel, args) }},
		"SHARDNUMSUB":   {handler: func(c *conn, args [][]byte) { c.countSubscribers(toShard, args) }},
		"NUMPAT":        {handler: countPatterns},
		"HELP":          {handler: help},
	}}}
	for _, kind := range []subscriptionKind{toChannel, toPattern, toShard} {
		word := strings.ToUpper(string(kind))
		all[word+"SUBSCRIBE"] = &command{handler: func(c *conn, args [][]byte) { c.subscribe(kind, args[1:]) }}
		all[word+"UNSUBSCRIBE"] = &command{handler: func(c *conn, args [][]byte) { c.unsubscribe(kind, args[1:]) }}
	}
	return all
}

var errLongChannel = errorf("a channel name must not exceed %d bytes, and a pattern %d", ChannelBytesMax, channelPatternMax)

// subscribe answers SUBSCRIBE, PSUBSCRIBE and SSUBSCRIBE.
func (c *conn) subscribe(kind subscriptionKind, names [][]byte) {
	if !c.out.inExec && c.server.health.outage() != nil {
		// Libraries subscribe again after a closed connection, but not after an error.
		c.pauseBeforeRefusal()
		c.closing = true
		return
	}
	if c.subscriber == nil {
		c.subscriber = &subscriber{
			conn: c, names: make(map[subscription]uint64), kinds: make(map[subscriptionKind]int), memory: c.replies.Sibling(),
			ready: make(chan struct{}, 1), ended: make(chan struct{}),
		}
		c.server.serving.Go(c.subscriber.run)
	}
	since := c.newestRevision()
	for _, name := range names { // each message is checked too, which covers patterns
		if len(name) > ChannelBytesMax || kind == toPattern && len(name) > channelPatternMax {
			c.reply(ErrorReply(errLongChannel))
			return
		}
		if !c.mayReceive(string(name)) {
			c.replyError(prefixRight, "this user has no permissions to access one of the channels used as arguments")
			return
		}
	}
	for _, name := range names {
		count, ok := c.server.pubsub.subscribe(c.subscriber, subscription{kind, string(name)}, since)
		if !ok {
			c.replyError(prefixAgain, "per-client subscription limit exceeded: unsubscribe from some channels")
			break
		}
		c.server.poller.start()
		c.replySubscribed(string(kind)+"subscribe", resp.BulkValue(string(name)), count)
	}
	c.noteSubscriptions()
}

// newestRevision returns a revision that reflects everything that was acknowledged before, or the revision of
// this node if there is no majority to ask.
func (c *conn) newestRevision() uint64 {
	none := c.server.config.Table.Messages(Position(lastRevision, 0))
	if revision := c.execute([]quorate.Call{none})[0].Revision; revision > 0 {
		return revision
	}
	return c.server.poller.queryLocal([]quorate.Call{none})[0].Revision
}

// unsubscribe answers UNSUBSCRIBE, PUNSUBSCRIBE and SUNSUBSCRIBE. Without names it ends all
// subscriptions of the kind.
func (c *conn) unsubscribe(kind subscriptionKind, names [][]byte) {
	if len(names) == 0 && c.subscriber != nil {
		for _, s := range c.server.pubsub.namesOf(c.subscriber, kind) {
			names = append(names, []byte(s))
		}
	}
	reply := string(kind) + "unsubscribe"
	for _, name := range names {
		c.replySubscribed(reply, resp.BulkValue(string(name)), c.server.pubsub.unsubscribe(c.subscriber, subscription{kind, string(name)}))
	}
	if len(names) == 0 {
		c.replySubscribed(reply, resp.Value{}, c.server.pubsub.unsubscribe(c.subscriber, subscription{kind: kind}))
	}
	c.noteSubscriptions()
}

func (c *conn) replySubscribed(word string, name resp.Value, count int) {
	c.appendReply(resp.PushValue(resp.BulkValue(word), name, resp.IntValue(int64(count)))) // CLIENT REPLY does not suppress it
}

// noteSubscriptions notes how many subscriptions the client has.
func (c *conn) noteSubscriptions() {
	counts := c.server.pubsub.counts(c.subscriber)
	c.out.subscribed = counts[toChannel]+counts[toPattern]+counts[toShard] > 0
	c.info.setSubscriptions(counts)
	if c.subscriber != nil {
		c.subscriber.listen(c.subscriber.notified > 0)
	}
}

// endSubscriptions ends all of them and the goroutine that sends messages.
func (c *conn) endSubscriptions() {
	if c.subscriber == nil {
		return
	}
	for _, kind := range []subscriptionKind{toChannel, toPattern, toShard} {
		for _, name := range c.server.pubsub.namesOf(c.subscriber, kind) {
			c.server.pubsub.unsubscribe(c.subscriber, subscription{kind, name})
		}
	}
	c.subscriber.listen(false)
	close(c.subscriber.ended)
	c.subscriber = nil
}

// allowsSubscriber reports whether a client of RESP2 may call the command while it has subscriptions.
// Replies to others would look like messages.
func (cmd *command) allowsSubscriber() bool {
	return strings.HasSuffix(cmd.name, "subscribe") || cmd.name == "ping" || cmd.name == "quit" || cmd.name == "reset"
}

// askNames returns the sorted names of a kind that have subscribers on any node. pattern is nil for all names.
func (c *conn) askNames(kind subscriptionKind, pattern []byte) ([][]byte, error) {
	all, err := c.askCluster(question{Topic: aboutNames, Kind: kind, Pattern: pattern})
	slices.SortFunc(all.Texts, bytes.Compare)
	return slices.CompactFunc(all.Texts, bytes.Equal), err
}

// listChannels answers PUBSUB CHANNELS and PUBSUB SHARDCHANNELS.
func (c *conn) listChannels(kind subscriptionKind, args [][]byte) {
	var pattern []byte
	if len(args) > 2 {
		pattern = append([]byte{}, args[2]...) // not nil, even if it is empty
	}
	if len(pattern) > channelPatternMax {
		c.reply(ErrorReply(errLongChannel))
		return
	}
	names, err := c.askNames(kind, pattern)
	if err != nil {
		c.reply(ErrorReply(err))
		return
	}
	list := []resp.Value{}
	for _, name := range names {
		if c.mayReceive(string(name)) {
			list = append(list, bulk(name))
		}
	}
	c.reply(resp.ArrayValue(list...))
}

// countPatterns answers PUBSUB NUMPAT.
func countPatterns(c *conn, _ [][]byte) {
	patterns, err := c.askNames(toPattern, nil)
	if err != nil {
		c.reply(ErrorReply(err))
		return
	}
	c.reply(resp.IntValue(int64(len(patterns))))
}

// countSubscribers answers PUBSUB NUMSUB and PUBSUB SHARDNUMSUB.
func (c *conn) countSubscribers(kind subscriptionKind, args [][]byte) {
	names := args[2:]
	q := question{Topic: aboutSubscribers}
	for _, name := range names {
		// A name over the limit has no subscribers, and neither has that name cut to one byte over the limit.
		q.Channels = append(q.Channels, askedChannel{kind, name[:min(len(name), ChannelBytesMax+1)]})
	}
	counts, err := c.askSubscribers(args, q)
	if err != nil {
		c.reply(ErrorReply(err))
		return
	}
	var list []resp.Value
	for i, name := range names {
		count := 0
		if c.mayReceive(string(name)) {
			count = counts[i]
		}
		list = append(list, bulk(name), resp.IntValue(int64(count)))
	}
	c.reply(resp.ArrayValue(list...))
}
