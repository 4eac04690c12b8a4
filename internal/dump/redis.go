package dump

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/values"
)

const (
	// redisKeysMax is about how many keys a Redis server is asked for at once, so that its other clients
	// do not wait.
	redisKeysMax = 100
	// redisTimeout is how long it may take to answer.
	redisTimeout = time.Minute
)

// IsRedis reports whether a source is the URL of a Redis server, and not the name of a file.
func IsRedis(from string) bool {
	return strings.HasPrefix(from, "redis://") || strings.HasPrefix(from, "rediss://")
}

// redisSource is a Redis server whose keys are imported.
type redisSource struct {
	net.Conn
	replies *resp.ReplyReader
	// skipped is how many keys cannot be imported, and firstSkipped says why for one.
	skipped      int
	firstSkipped string
}

// skip notes that a key cannot be imported.
func (s *redisSource) skip(key, why string) {
	s.skipped++
	s.firstSkipped = fmt.Sprintf("%.64q, %s", key, why)
}

// OpenRedis returns the keys of the Redis server at a URL as the lines that Import accepts. It logs in with
// defaultPassword if the URL has no password.
func OpenRedis(ctx context.Context, from, defaultPassword string) (io.ReadCloser, error) {
	server, err := url.Parse(from)
	if err != nil {
		return nil, errors.New("the address is not valid: write redis://USER@HOST:PORT/DATABASE")
	}
	addr := server.Host
	if server.Port() == "" {
		addr = net.JoinHostPort(server.Hostname(), "6379")
	}
	dialer := &net.Dialer{Timeout: redisTimeout}
	s := &redisSource{}
	if server.Scheme == "rediss" {
		s.Conn, err = (&tls.Dialer{NetDialer: dialer}).DialContext(ctx, "tcp", addr)
	} else {
		s.Conn, err = dialer.DialContext(ctx, "tcp", addr)
	}
	if err != nil {
		return nil, err
	}
	s.replies = resp.NewReplyReader(s.Conn, resp.DefaultReplyLimits())
	if err := s.login(server, defaultPassword); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	r, w := io.Pipe()
	go func() { // it ends when r is closed
		lines := bufio.NewWriterSize(w, 64<<10)
		err := s.writeKeys(lines)
		w.CloseWithError(errors.Join(err, lines.Flush(), s.Close()))
	}()
	return r, nil
}

// login authenticates, and selects the database.
func (s *redisSource) login(server *url.URL, defaultPassword string) error {
	var calls [][]string
	password, _ := server.User.Password()
	if password = cmp.Or(password, defaultPassword); password != "" {
		auth := []string{"AUTH", password}
		if user := server.User.Username(); user != "" {
			auth = []string{"AUTH", user, password}
		}
		calls = append(calls, auth)
	}
	if database := strings.Trim(server.Path, "/"); database != "" {
		calls = append(calls, []string{"SELECT", database})
	}
	if err := s.send(calls); err != nil {
		return err
	}
	for range calls {
		if _, err := s.receive(); err != nil {
			return err
		}
	}
	return nil
}

// send sends calls without waiting for the replies.
func (s *redisSource) send(calls [][]string) error {
	var request []byte
	for _, call := range calls {
		var arguments [][]byte
		for _, argument := range call[1:] {
			arguments = append(arguments, []byte(argument))
		}
		request = resp.AppendCall(request, call[0], arguments...)
	}
	if err := s.SetDeadline(time.Now().Add(redisTimeout)); err != nil {
		return err
	}
	_, err := s.Write(request)
	return err
}

// receive returns the next reply.
func (s *redisSource) receive() (resp.Value, error) {
	if err := s.SetDeadline(time.Now().Add(redisTimeout)); err != nil {
		return resp.Value{}, err
	}
	reply, err := s.replies.Read()
	if err == nil && reply.IsError() {
		err = fmt.Errorf("the Redis server answers: %s", reply.Text())
	}
	return reply, err
}

// writeKeys writes a line for each key.
func (s *redisSource) writeKeys(w io.Writer) error {
	for cursor, first := "0", true; first || cursor != "0"; first = false {
		if err := s.send([][]string{{"SCAN", cursor, "COUNT", strconv.Itoa(redisKeysMax)}}); err != nil {
			return err
		}
		page, err := s.receive()
		if err != nil {
			return err
		}
		if len(page.List()) != 2 {
			return errors.New("the answer to SCAN is not valid")
		}
		cursor = page.List()[0].Text()
		var keys []string
		for _, key := range page.List()[1].List() {
			keys = append(keys, key.Text())
		}
		if err := s.writePage(w, keys); err != nil {
			return err
		}
	}
	if s.skipped > 0 {
		return fmt.Errorf("keys that cannot be stored: %d, such as %s", s.skipped, s.firstSkipped)
	}
	return nil
}

// redisReads is the command that reads a key of each type, without the key.
var redisReads = map[string][]string{
	"string": {"GET"}, "hash": {"HGETALL"}, "set": {"SMEMBERS"}, "list": {"LRANGE", "0", "-1"}, "zset": {"ZRANGE", "0", "-1", "WITHSCORES"},
}

// writePage writes the lines of some keys.
func (s *redisSource) writePage(w io.Writer, keys []string) error {
	var calls [][]string
	for _, key := range keys {
		calls = append(calls, []string{"TYPE", key})
	}
	if err := s.send(calls); err != nil {
		return err
	}
	calls = nil
	var types []string
	var known []string
	for _, key := range keys {
		reply, err := s.receive()
		if err != nil {
			return err
		}
		read, ok := redisReads[reply.Text()]
		switch {
		case ok:
			known, types = append(known, key), append(types, reply.Text())
			calls = append(calls, append([]string{read[0], key}, read[1:]...), []string{"PTTL", key})
		case reply.Text() != "none": // deleted meanwhile
			s.skip(key, "a "+reply.Text())
		}
	}
	if err := s.send(calls); err != nil {
		return err
	}
	for i, key := range known {
		value, err := s.receive()
		if err != nil {
			return fmt.Errorf("read %.64q: %w", key, err)
		}
		left, err := s.receive()
		if err != nil {
			return err
		}
		if left.Int() == -2 || value.IsNull() { // deleted meanwhile
			continue
		}
		if size := longestText(value); size > kv.StringBytesMax || len(key) > kv.KeyBytesMax {
			s.skip(key, fmt.Sprintf("a %s with a text of %d bytes", types[i], size))
			continue
		}
		ttl := max(0, left.Int())
		if types[i] == "string" {
			_, err = io.WriteString(w, putLine(values.Bytes(key), values.Bytes(value.Text()), ttl))
		} else {
			err = newElementWriter(w, values.Bytes(key), types[i], ttl).write(textsOf(value))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// longestText returns the length of the longest text in a value.
func longestText(value resp.Value) int {
	size := len(value.Text())
	for _, element := range value.List() {
		size = max(size, len(element.Text()))
	}
	return size
}

// textsOf returns the elements of a list.
func textsOf(list resp.Value) []quorate.Value {
	texts := make([]quorate.Value, len(list.List()))
	for i, element := range list.List() {
		texts[i] = values.Bytes(element.Text())
	}
	return texts
}
