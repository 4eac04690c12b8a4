//go:build long

package redisdiff

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"time"
)

// side is one server in a trial.
type side struct {
	server
	versions [connections]string
	conns    [connections + 1]*conn // the last is that of the prober
}

// begin returns a connection, and opens it if necessary.
func (s *side) begin(number int) (*conn, error) {
	if c := s.conns[number]; c != nil {
		return c, nil
	}
	c, err := newConn(s.server, number)
	if err != nil {
		return nil, err
	}
	s.conns[number] = c
	if number == prober {
		return c, nil
	}
	if err := c.send([]call{{args: []string{"HELLO", s.versions[number]}}}); err != nil {
		return nil, err
	}
	answer, err := c.reply()
	if err == nil && answer[0] == '-' {
		err = errors.New(string(answer))
	}
	if err != nil {
		return nil, fmt.Errorf("HELLO %s to %s: %w", s.versions[number], s.name, err)
	}
	return c, nil
}

// send writes the calls of a step.
func (s *side) send(p step) error {
	c, err := s.begin(p.conn)
	if err != nil {
		return err
	}
	return c.send(p.calls)
}

// reply reads the next reply, or the end of the connection.
func (s *side) reply(number int) string {
	answer, err := s.conns[number].reply()
	switch {
	case errors.Is(err, io.EOF) && len(answer) == 0:
		return "the connection was closed"
	case err != nil:
		return fmt.Sprintf("%q and then: %v", answer, err)
	}
	return string(answer)
}

// drop closes a connection, and waits until the server has closed it too, since a later CLIENT LIST would
// show it until then. The next step that needs it opens a new one.
func (s *side) drop(number int) {
	if c := s.conns[number]; c != nil {
		// After an error, the server has closed it already.
		_ = c.SetDeadline(time.Now().Add(answerMax))
		_ = c.Conn.(*net.TCPConn).CloseWrite()
		_, _ = io.Copy(io.Discard, c.Conn)
		c.Close()
		s.conns[number] = nil
	}
}

func (s *side) close() {
	for i := range s.conns {
		s.drop(i)
	}
}

// difference is a call with different replies.
type difference struct {
	step  int
	call  call
	pair  [2]string // the replies, first that of Redis
	names [2]string
	why   string // the rule that is for the call, but does not allow the replies
}

// String formats the difference.
func (d *difference) String() string {
	text := fmt.Sprintf("step %d, %v\n", d.step, d.call)
	for i, answer := range d.pair {
		text += fmt.Sprintf("  %-12s %s\n", d.names[i], abbreviate(answer))
	}
	if d.why != "" {
		text += "  " + d.why + "\n"
	}
	return text
}

// abbreviate shortens a reply for messages.
func abbreviate(answer string) string {
	if len(answer) > 1500 {
		return fmt.Sprintf("%q… (%d bytes)", answer[:1500], len(answer))
	}
	return fmt.Sprintf("%q", answer)
}

// errParted ends a trial without a difference: a rule allowed the servers to have different keys
// from now on.
var errParted = errors.New("the servers parted as they are meant to")

// errVoid ends a trial that took too long between calls.
var errVoid = errors.New("a step that waits for keys to end took too long")

// trial runs one sequence on two servers.
type trial struct {
	sides [2]*side
	// queued has the transaction of each connection.
	queued [connections][]call
	// missing has the keys that did not exist when a connection began to watch them.
	missing [connections][]watchedKey
	// database is the one that each connection has selected, and selecting the last one in its transaction. "" is none.
	database, selecting [connections]string
	rules               *rules
}

// run runs a sequence on two servers and returns the first difference. The error is not nil if it
// could not.
func run(redis, ours server, s sequence, r *rules) (*difference, error) {
	t := trial{rules: r}
	for i, server := range []server{redis, ours} {
		t.sides[i] = &side{server: server, versions: s.versions}
		defer t.sides[i].close()
		if err := t.sides[i].clear(); err != nil {
			return nil, err
		}
	}
	for i, p := range s.steps {
		found, err := t.step(p)
		if found != nil {
			found.step, found.names = i, [2]string{redis.name, ours.name}
		}
		if errors.Is(err, errParted) {
			return nil, nil
		}
		if found != nil || err != nil {
			return found, err
		}
	}
	return nil, nil
}

// clear deletes all keys. Both servers get the connection of the prober, because clients are
// listed.
func (s *side) clear() error {
	if _, err := s.begin(prober); err != nil {
		return err
	}
	if err := s.send(step{conn: observer, calls: []call{{args: []string{"FLUSHALL"}}}}); err != nil {
		return err
	}
	if answer := s.reply(observer); answer != "+OK\r\n" {
		return fmt.Errorf("FLUSHALL of %s: %q", s.name, answer)
	}
	return nil
}

// step runs one step on both servers.
func (t *trial) step(p step) (*difference, error) {
	if p.walk {
		return t.walk(p)
	}
	began := time.Now()
	for _, s := range t.sides {
		if err := s.send(p); err != nil {
			return nil, err
		}
	}
	calls := p.calls
	if p.answers > 0 {
		calls = calls[len(calls)-p.answers:]
	}
	for _, c := range calls {
		pair := t.pair(p.conn)
		if err := t.watch(p.conn, c, pair); err != nil {
			return nil, err
		}
		if found := t.compare(p.conn, c, pair); found != nil {
			return found, nil
		}
	}
	if p.pause > 0 && time.Since(began) > slack {
		return nil, errVoid
	}
	time.Sleep(p.pause)
	if last := calls[len(calls)-1]; last.name() == "QUIT" {
		return t.ended(p.conn, last), nil
	}
	return nil, nil
}

// watch records which keys were missing when they were watched, and finds transactions that only
// one server executes because of them.
func (t *trial) watch(number int, c call, pair [2]string) error {
	t.followSelect(number, c, pair[0])
	switch name := c.name(); {
	case name == "WATCH" && pair[0] == "+OK\r\n":
		var keys []watchedKey
		for _, key := range c.args[1:] {
			keys = append(keys, watchedKey{cmp.Or(t.database[number], "0"), key})
		}
		gone, err := t.absent(keys)
		t.missing[number] = append(t.missing[number], gone...)
		return err
	case name == "EXEC" && pair[0] == nullArray(pair[0]) && strings.HasPrefix(pair[1], "*") && pair[1] != pair[0]:
		gone, err := t.absent(t.missing[number])
		if err == nil && len(gone) > 0 {
			t.rules.used[cameAndWent]++
			return errParted
		}
		return err
	case slices.Contains([]string{"EXEC", "DISCARD", "UNWATCH", "RESET", "QUIT"}, name) && !strings.HasPrefix(pair[0], "-ERR"):
		t.missing[number] = nil
	}
	return nil
}

// watchedKey is a key in a database.
type watchedKey struct{ database, key string }

// followSelect records the database of a connection, from the reply of redis-server to a call.
func (t *trial) followSelect(number int, c call, reply string) {
	switch name := c.name(); {
	case name == "SELECT" && reply == "+OK\r\n":
		t.database[number] = c.args[1]
	case name == "SELECT" && reply == "+QUEUED\r\n" && len(c.args[1]) <= len("15"):
		t.selecting[number] = c.args[1]
	case name == "EXEC" && strings.HasPrefix(reply, "*") && reply != nullArray(reply):
		t.database[number] = cmp.Or(t.selecting[number], t.database[number])
	case name == "MULTI" && reply == "+OK\r\n":
		t.selecting[number] = ""
	case name == "QUIT", name == "RESET":
		t.database[number] = ""
	}
}

// nullArray is the null array in each version of the protocol.
func nullArray(answer string) string {
	if strings.HasPrefix(answer, "_") {
		return "_\r\n"
	}
	return "*-1\r\n"
}

// absent returns the keys that redis-server does not have. It uses a connection of its own.
func (t *trial) absent(keys []watchedKey) (gone []watchedKey, err error) {
	for _, key := range keys {
		probe := []call{{args: []string{"SELECT", key.database}}, {args: []string{"EXISTS", key.key}}, {args: []string{"SELECT", "0"}}}
		if err := t.sides[0].send(step{conn: prober, calls: probe}); err != nil {
			return nil, err
		}
		t.sides[0].reply(prober)
		if t.sides[0].reply(prober) == ":0\r\n" {
			gone = append(gone, key)
		}
		t.sides[0].reply(prober)
	}
	return gone, nil
}

// pair reads the next reply of both servers.
func (t *trial) pair(number int) [2]string {
	return [2]string{t.sides[0].reply(number), t.sides[1].reply(number)}
}

// ended compares the end of the connection after QUIT.
func (t *trial) ended(number int, quit call) *difference {
	pair := t.pair(number)
	for _, s := range t.sides {
		s.drop(number)
	}
	t.queued[number] = nil
	if pair[0] != pair[1] {
		return &difference{call: quit, pair: pair}
	}
	return nil
}

// compare compares two replies to a call, and those of a transaction one by one.
func (t *trial) compare(number int, c call, pair [2]string) *difference {
	queued := t.queued[number]
	switch c.name() {
	case "MULTI":
		if pair[0] == "+OK\r\n" {
			t.queued[number] = nil
		}
	case "EXEC", "DISCARD", "RESET":
		t.queued[number] = nil
	}
	if pair[0] == "+QUEUED\r\n" {
		t.queued[number] = append(queued, c)
	}
	if pair[0] == pair[1] {
		return nil
	}
	a, isA := elements([]byte(pair[0]))
	b, isB := elements([]byte(pair[1]))
	if c.name() != "EXEC" || !isA || !isB || len(a) != len(b) || len(a) != len(queued) {
		return t.judge(c, pair)
	}
	for i, c := range queued {
		if found := t.judge(c, [2]string{string(a[i]), string(b[i])}); found != nil {
			found.call.args = append([]string{"EXEC:"}, c.args...)
			return found
		}
	}
	return nil
}

// judge accepts two replies that are equal or that a rule allows.
func (t *trial) judge(c call, pair [2]string) *difference {
	if pair[0] == pair[1] {
		return nil
	}
	found := &difference{call: c, pair: pair}
	a, errA := value([]byte(pair[0]))
	b, errB := value([]byte(pair[1]))
	if errA != nil || errB != nil {
		return found
	}
	passed, why := t.rules.pass(c, a, b)
	if found.why = why; passed {
		return nil
	}
	return found
}

// walkMax bounds the calls of one iteration.
const walkMax = 10_000

// walk iterates over all keys of both servers with SCAN.
func (t *trial) walk(p step) (*difference, error) {
	var pair [2]string
	for i, s := range t.sides {
		names, answer, err := s.walk(p)
		if err != nil {
			return nil, err
		}
		if pair[i] = answer; answer != "" {
			continue
		}
		slices.Sort(names)
		distinct := slices.Compact(slices.Clone(names))
		if i == 0 {
			names = distinct // Redis may return a key twice, but Quorate must not
		}
		pair[i] = fmt.Sprintf("keys %q", names)
	}
	if pair[0] != pair[1] {
		return &difference{call: p.calls[0], pair: pair}, nil
	}
	return nil, nil
}

// walk returns the keys that a server lists, or its reply if that is no list.
func (s *side) walk(p step) (names []string, answer string, err error) {
	args := slices.Clone(p.calls[0].args)
	for range walkMax {
		if err := s.send(step{conn: p.conn, calls: []call{{args: args}}}); err != nil {
			return nil, "", err
		}
		answer = s.reply(p.conn)
		list, ok := elements([]byte(answer))
		if !ok || len(list) != 2 {
			return nil, answer, nil
		}
		page, _ := elements(list[1])
		for _, name := range page {
			names = append(names, text(name))
		}
		if args[1] = text(list[0]); args[1] == "0" {
			return names, "", nil
		}
	}
	return nil, fmt.Sprintf("no end after %d calls", walkMax), nil
}

// text returns the bytes of a bulk string.
func text(reply []byte) string {
	_, text, _ := bytes.Cut(reply, []byte("\r\n"))
	return strings.TrimSuffix(string(text), "\r\n")
}
