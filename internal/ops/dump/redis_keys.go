package dump

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/quorate/quorate/internal/redis/collection"
	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/kv"
)

// redisKeys copies the keys of one Redis server. It is their source.
type redisKeys struct {
	*redisImport
	conn *redisConn
	// fieldsExpire is as in keyspace.
	fieldsExpire bool
}

// A Redis server is asked for about redisKeysFirst keys at once while their size is unknown, and for up to
// redisKeysMax small ones.
const redisKeysFirst, redisKeysMax = 32, 256

// The results of PTTL and HPTTL that are no TTL.
const (
	redisPermanent = -1
	redisMissing   = -2
)

func (r *redisKeys) copyAll() error {
	size := pageSize{count: redisKeysFirst, most: redisKeysMax}
	for cursor := firstCursor; ; {
		replies, err := r.conn.do([]string{"SCAN", cursor, "COUNT", strconv.Itoa(size.count)})
		switch {
		case size.shrink(err):
			continue
		case err != nil:
			return fmt.Errorf("list the keys: %w", err)
		case replies[0].IsError():
			return serverError(replies[0])
		case len(replies[0].List()) != 2:
			return errors.New("invalid reply to SCAN")
		}
		cursor = replies[0].List()[0].Text()
		bytes, err := r.copyKeys(bulkTexts(replies[0].List()[1]))
		if err != nil || cursor == firstCursor {
			return err
		}
		size.adapt(bytes)
	}
}

// copyKeys copies some keys, and returns the size of what it has read for all of them together. Only the keys that
// this leaves are read one by one, last, so that the TTLs of the others do not age meanwhile.
func (r *redisKeys) copyKeys(keys []string) (bytes int, err error) {
	small, rest, err := r.requestSmall(keys)
	if err != nil {
		return 0, err
	}
	for i, p := range small {
		replies, err := r.conn.receive(2)
		if _, tooLarge := errors.AsType[*keyError](err); tooLarge {
			for _, lost := range small[i:] {
				rest = append(rest, lost.key)
			}
			bytes += resp.DefaultReplyLimits().Bytes
			break
		}
		if err != nil {
			return 0, err
		}
		bytes += replies[0].Size()
		p, whole := smallKey(p, replies[0], replies[1])
		if !whole {
			rest = append(rest, p.key)
			continue
		}
		r.noteSketch(p)
		if err := r.storePart(p); err != nil {
			return 0, err
		}
	}
	r.advance(len(keys) - len(rest))
	for _, key := range rest {
		err := r.storeKey(key, func(write func(part) error) error { return copyKey(r, key, write) })
		if err != nil && err != r.stopped {
			err = fmt.Errorf("read %v: %w", r.position(key), err)
		}
		if err != nil {
			return 0, err
		}
		r.advance(1)
	}
	return bytes, nil
}

// advance counts keys that were read.
func (r *redisKeys) advance(count int) {
	r.read += int64(count)
	if r.Progress != nil {
		r.Progress(r.read, r.total)
	}
}

// requestSmall asks for the beginning and the TTL of each key that may be small, and returns these keys with their
// types. The caller receives the replies.
func (r *redisKeys) requestSmall(keys []string) (small []part, rest []string, err error) {
	commands := make([][]string, len(keys))
	for i, key := range keys {
		commands[i] = []string{"TYPE", key}
	}
	types, err := r.conn.do(commands...)
	if err != nil {
		return nil, nil, err
	}
	commands = nil
	for i, key := range keys {
		p := part{key: key, typ: types[i].Text(), replaces: true}
		switch {
		case p.typ == kv.TypeString:
			commands = append(commands, []string{"GETRANGE", key, "0", strconv.Itoa(kv.StringBytesMax)})
		case storeCommands[p.typ] != "" && !(p.typ == collection.Hash && r.fieldsExpire):
			commands = append(commands, pageCommand(p, firstCursor, 0, partElementsMax))
		default:
			rest = append(rest, key)
			continue
		}
		commands = append(commands, []string{"PTTL", key})
		small = append(small, p)
	}
	return small, rest, r.conn.send(commands)
}

// smallKey returns a key from the replies to requestSmall, and whether they have all of it.
func smallKey(p part, value, ttl resp.Value) (_ part, whole bool) {
	if p.typ == kv.TypeString {
		e, err := redisExpiry(value, ttl)
		length := len(value.Text()) // 0 also for a missing key
		return textOf(p.key, value.Text(), e), err == nil && length > 0 && length <= kv.StringBytesMax
	}
	got, err := redisPage(p.typ, value, ttl)
	p.elements, p.expiry = got.elements, got.expiry
	return p, err == nil && got.isLast(p.typ, partElementsMax) && len(p.elements) > 0 && len(p.elements)%widthOf(p.typ) == 0
}

// open implements source.
func (r *redisKeys) open(key string) (p part, whole bool, err error) {
	replies, err := r.conn.do([]string{"TYPE", key})
	if err == nil {
		err = replyError(replies[0])
	}
	if err != nil {
		return p, false, err
	}
	switch typ := replies[0].Text(); {
	case typ == "none":
		return p, false, errGone
	case typ == kv.TypeString:
		p, err = r.readString(key)
		return p, true, err
	case storeCommands[typ] == "" && typ != collection.Stream:
		return p, false, keyErrorf("it is a %s, and that type is not supported", printable(typ))
	default:
		return part{key: key, typ: typ}, false, nil
	}
}

func (r *redisKeys) readString(key string) (part, error) {
	replies, err := r.conn.do([]string{"STRLEN", key})
	if err != nil {
		return part{}, err
	}
	if length := replies[0].Int(); length > int64(r.sizeLimit()) { // it may have 512 MiB
		return part{}, r.stringTooLong(length)
	}
	replies, err = r.conn.do([]string{"GET", key}, []string{"PTTL", key})
	if err != nil {
		return part{}, err
	}
	e, err := redisExpiry(replies[0], replies[1])
	if err != nil {
		return part{}, err
	}
	if replies[0].IsNull() { // it was deleted, and created again before PTTL
		return part{}, errChanged
	}
	p := textOf(key, replies[0].Text(), e)
	r.noteSketch(p)
	return p, nil
}

// noteSketch counts a string that has the header of a HyperLogLog: a magic word, an encoding and three zero bytes.
func (r *redisKeys) noteSketch(p part) {
	if text := p.value.Text(); !strings.HasPrefix(text, "HYLL\x00\x00\x00\x00") && !strings.HasPrefix(text, "HYLL\x01\x00\x00\x00") {
		return
	}
	if r.sketches == 0 {
		r.firstSketch = r.position(p.key)
	}
	r.sketches++
}

// readPage implements source.
func (r *redisKeys) readPage(typ string, command []string) (page, error) {
	key := keyOf(command)
	replies, err := r.conn.do(command, []string{"PTTL", key})
	if err != nil {
		return page{}, err
	}
	if typ == collection.Stream {
		return r.redisStreamPage(command, replies[0], replies[1])
	}
	got, err := redisPage(typ, replies[0], replies[1])
	if err == nil && typ == collection.Hash && r.fieldsExpire && len(got.elements) > 0 {
		got.elements, err = r.permanentFields(key, got.elements)
	}
	return got, err
}

// permanentFields returns the fields of a hash that still exist. It returns a *keyError if one has an expiry: the copy
// would keep that field permanently.
func (r *redisKeys) permanentFields(key string, pairs []string) (kept []string, err error) {
	command := []string{"HPTTL", key, "FIELDS", strconv.Itoa(len(pairs) / 2)}
	for i := 0; i+1 < len(pairs); i += 2 {
		command = append(command, pairs[i])
	}
	replies, err := r.conn.do(command)
	if err == nil {
		err = replyError(replies[0])
	}
	if err != nil {
		return nil, err
	}
	if len(replies[0].List()) != len(pairs)/2 {
		return nil, errChanged
	}
	for i, ttl := range replies[0].List() {
		switch ttl.Int() {
		case redisMissing:
		case redisPermanent:
			kept = append(kept, pairs[2*i:2*i+2]...)
		default:
			return nil, keyErrorf("the field %.64q of the hash has its own expiry, but only whole keys can expire; remove it with HPERSIST", pairs[2*i])
		}
	}
	return kept, nil
}

// redisPage returns the page in the replies to pageCommand and PTTL.
func redisPage(typ string, reply, ttl resp.Value) (got page, err error) {
	got.cursor = firstCursor
	if got.expiry, err = redisExpiry(reply, ttl); err != nil {
		return got, err
	}
	if typ != collection.List {
		if len(reply.List()) != 2 {
			return got, fmt.Errorf("invalid reply to %s", scanCommands[typ])
		}
		got.cursor, reply = reply.List()[0].Text(), reply.List()[1]
	}
	got.elements = bulkTexts(reply)
	return got, nil
}

// redisExpiry returns the expiry in a reply to PTTL, or the error in that reply or in the one before it.
func redisExpiry(before, ttl resp.Value) (expiry, error) {
	for _, reply := range []resp.Value{before, ttl} {
		if err := replyError(reply); err != nil {
			return expiry{}, err
		}
	}
	switch ttl.Int() {
	case redisMissing:
		return expiry{}, errGone
	case redisPermanent:
		return expiry{}, nil
	}
	return expiryAfter(ttl.Int()), nil
}

// replyError returns the error in a reply about a key, as a source returns it.
func replyError(reply resp.Value) error {
	if !reply.IsError() {
		return nil
	}
	switch reply.Prefix() {
	case "WRONGTYPE":
		return errChanged
	case "MOVED", "ASK":
		return keyErrorf("its slot is moving to another master: import again after the resharding")
	case "NOPERM":
		return keyErrorf("%v", serverError(reply))
	case "ERR": // a node of Quorate refuses a page of over 16 MiB with it
		return &keyError{reason: serverError(reply).Error(), tooLarge: true}
	}
	return serverError(reply)
}

func bulkTexts(list resp.Value) []string {
	texts := make([]string, len(list.List()))
	for i, element := range list.List() {
		texts[i] = element.Text()
	}
	return texts
}
