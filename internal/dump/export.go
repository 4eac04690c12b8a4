package dump

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/values"
)

const (
	// exportKeysMax is how many keys are read at once: their values fit into one answer.
	exportKeysMax = 32
	// pageElementsMax is how many elements of a large value are read at once.
	pageElementsMax = 1_000
)

// scanCommands are the Redis commands that return some elements of a value of each type.
var scanCommands = map[string]string{"hash": "HSCAN", "set": "SSCAN", "zset": "ZSCAN"}

// Export writes all keys. It accepts replies up to the age staleMax. A failed call is a *CallError.
func (c Cluster) Export(ctx context.Context, to io.Writer, staleMax time.Duration) error {
	w := bufio.NewWriter(to)
	stale := quorate.Stale(staleMax)
	for page := values.Map(values.Bytes("next"), values.Bytes(""), values.Bytes("more"), values.Bool(true)); page.Field("more").Bool(); {
		scan, err := c.Executor.Service().ParseCall("SCAN", fmt.Appendf(nil, `{"after":%s,"limit":%d}`, jsonOf(page.Field("next")), exportKeysMax), stale)
		if err != nil {
			return err
		}
		replies, err := c.read(ctx, scan)
		if err != nil {
			return err
		}
		page = replies[0].Value
		keys := page.Field("keys").List()
		var calls []quorate.Call // a value and its TTL are read at one moment
		for _, key := range keys {
			for _, name := range []string{"GET", "TTL"} {
				call, err := c.Executor.Service().ParseCall(name, fmt.Appendf(nil, `{"key":%s}`, jsonOf(key)), stale)
				if err != nil {
					return err
				}
				calls = append(calls, call)
			}
		}
		if replies, err = c.read(ctx, calls...); err != nil {
			return err
		}
		for i, key := range keys {
			value, ttl := replies[2*i], replies[2*i+1].Value.Field("ttl").Int()
			switch typ, elements := elementsOf(value.Value); {
			case quorate.CodeOf(value.Err) == quorate.CodeWrongType:
				tooLarge, _ := errors.AsType[*quorate.Error](value.Err) // its Value is the type
				err = c.exportPages(ctx, newElementWriter(w, key, tooLarge.Value.Text(), ttl), stale)
			case value.Err != nil: // deleted meanwhile
			case typ == "":
				_, err = w.WriteString(putLine(key, value.Value, ttl))
			default:
				err = newElementWriter(w, key, typ, ttl).write(elements)
			}
			if err != nil {
				return err
			}
		}
	}
	return w.Flush()
}

// read runs queries. It returns no error for a key that is not found or has a value of another type.
func (c Cluster) read(ctx context.Context, queries ...quorate.Call) ([]quorate.Reply, error) {
	replies := c.execute(ctx, queries...)
	for _, reply := range replies {
		code := quorate.CodeOf(reply.Err)
		if reply.Err != nil && code != quorate.CodeNotFound && code != quorate.CodeWrongType {
			return nil, &CallError{reply.Err}
		}
	}
	return replies, nil
}

// elementsOf returns the type of a hash, a list, a set or a sorted set, and what its scan command returns:
// names alternate with values or scores. The type of other values is "".
func elementsOf(v quorate.Value) (typ string, elements []quorate.Value) {
	list := v.List()
	switch {
	case len(list) == 0:
		return "", nil
	case v.Kind() == values.KindList:
		return "list", list
	case list[1].Kind() == values.KindFloat:
		return "zset", list
	case list[1].Kind() != values.KindBool:
		return "hash", list
	}
	for i := 0; i < len(list); i += 2 {
		elements = append(elements, list[i])
	}
	return "set", elements
}

// exportPages writes a value that is too large for GET, in pages. A page of large elements may be too large for
// an answer, and is then read again with fewer.
func (c Cluster) exportPages(ctx context.Context, w *elementWriter, stale quorate.Option) error {
	cursor, at, count := "0", 0, pageElementsMax
	for {
		args := []string{scanCommands[w.typ], w.name, cursor, "COUNT", strconv.Itoa(count)}
		if w.typ == "list" {
			args = []string{"LRANGE", w.name, strconv.Itoa(at), strconv.Itoa(at + count - 1)}
		}
		list := make([]quorate.Value, len(args))
		for i, arg := range args {
			list[i] = values.Bytes(arg)
		}
		call, err := c.Executor.Service().ParseCall("REDIS_RO", fmt.Appendf(nil, `{"args":%s}`, jsonOf(values.List(list...))), stale)
		if err != nil {
			return err
		}
		reply := c.execute(ctx, call)[0]
		switch code := quorate.CodeOf(reply.Err); {
		case code == quorate.CodeTooLarge && count > 1:
			count = max(count/10, 1)
			continue
		case code == quorate.CodeWrongType: // replaced meanwhile
			return nil
		case reply.Err != nil:
			return &CallError{reply.Err}
		}
		page := reply.Value.List()
		if w.typ != "list" && len(page) == 2 {
			cursor, page = page[0].Text(), page[1].List()
		}
		if err = w.write(page); err != nil || cursor == "0" && (w.typ != "list" || len(page) == 0) {
			return err
		}
		at += len(page)
	}
}
