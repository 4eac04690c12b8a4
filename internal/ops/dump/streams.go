package dump

import (
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/redis/collection"
	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/values"
)

// A stream is stored by an XADD for each entry, and an XSETID for its last id. So an element of its parts is two texts: the
// name of a command, and the arguments after the key in JSON.

// streamElement returns the element for a command.
func streamElement(name string, args ...string) []string {
	quoted := make([]string, len(args))
	for i, arg := range args {
		quoted[i] = quote(arg)
	}
	return []string{name, strings.Join(quoted, ",")}
}

// streamSteps returns the operations that store the elements of a stream.
func (p part) streamSteps() (steps []step) {
	for element := range slices.Chunk(p.elements, 2) {
		steps = append(steps, step{"redis", fmt.Sprintf(`{"args":["%s",%s,%s]}`, element[0], quote(p.key), element[1])})
	}
	return steps
}

// entryPage returns the page with entries as XRANGE returns them. Its cursor is the id of the last one.
func entryPage(entries []quorate.Value, e expiry) (page, error) {
	got := page{cursor: firstCursor, expiry: e}
	for _, entry := range entries {
		if len(entry.List()) != 2 {
			return got, keyErrorf("invalid reply to XRANGE")
		}
		got.cursor = entry.List()[0].Text()
		got.elements = append(got.elements, streamElement("XADD", append([]string{got.cursor}, textsOf(entry.List()[1].List())...)...)...)
	}
	return got, nil
}

// streamEnd returns the elements that follow the entries. An entry that is trimmed at once creates an empty stream.
func streamEnd(lastID string, empty bool) []string {
	end := streamElement("XSETID", lastID)
	if empty {
		return append(streamElement("XADD", "MAXLEN", "0", "0-1", "", ""), end...)
	}
	return end
}

// parseID parses an id of a server. Any other text is 0-0.
func parseID(text string) (id collection.ID) {
	_, _ = fmt.Sscanf(text, "%d-%d", &id.Millis, &id.Sequence)
	return id
}

// copyStream is copyPages for a stream. It misses no entry that exists throughout.
func copyStream(from source, p part, write func(part) error) error {
	size := pageSize{count: partElementsMax, most: pageElementsMax}
	var copied collection.ID // of the last entry
	p.replaces = true
	for more := true; more && copied != collection.MaxID(); {
		got, err := from.readPage(p.typ, []string{"XRANGE", p.key, copied.Next().String(), "+", "COUNT", fmt.Sprint(size.count)})
		switch {
		case size.shrink(err):
			continue
		case err != nil:
			return err
		case len(got.elements) == 0:
			more = false
			continue
		case parseID(got.cursor).Compare(copied) <= 0, p.continues && got.expiry.isSet() != p.expiry.isSet():
			return errChanged
		}
		p.elements, p.expiry = got.elements, got.expiry
		if err := write(p); err != nil {
			return err
		}
		p.replaces, p.continues = false, true
		copied, more = parseID(got.cursor), len(got.elements) == 2*size.count
		size.adapt(p.size())
	}
	end, err := from.readPage(p.typ, []string{"XINFO", "STREAM", p.key})
	if err != nil {
		return err
	}
	if parseID(end.cursor).Compare(copied) < 0 || p.continues && end.expiry.isSet() != p.expiry.isSet() {
		return errChanged
	}
	p.elements, p.expiry = streamEnd(end.cursor, p.replaces), end.expiry
	return write(p)
}

// streamPage returns the page in a result of XRANGE or of XINFO STREAM. That of XINFO has only the last id, as its cursor.
func streamPage(command string, result quorate.Value, e expiry) (page, error) {
	if command == "XRANGE" {
		return entryPage(result.List(), e)
	}
	last := result.Field("last-generated-id").Text()
	if last == "" {
		return page{}, keyErrorf("invalid reply to XINFO")
	}
	return page{cursor: last, expiry: e}, nil
}

// redisStreamPage is streamPage for the replies of a Redis server. It reports consumer groups as omitted.
func (r *redisKeys) redisStreamPage(command []string, reply, ttl resp.Value) (page, error) {
	if ttl.Int() == redisMissing { // XINFO has failed
		return page{}, errGone
	}
	e, err := redisExpiry(reply, ttl)
	if err != nil {
		return page{}, err
	}
	result := valueOf(reply)
	if command[0] == "XINFO" && len(result.List())%2 == 0 {
		result = values.Map(result.List()...)
	}
	if groups := result.Field("groups").Int(); groups > 0 {
		r.Omit(Omission{r.position(command[2]), fmt.Sprintf("its consumer groups (%d), which are not supported; the entries of the stream are copied", groups)})
	}
	return streamPage(command[0], result, e)
}

// valueOf converts a reply of texts, integers and arrays.
func valueOf(reply resp.Value) quorate.Value {
	switch reply.Kind() {
	case resp.Int:
		return values.Int(reply.Int())
	case resp.Array:
		list := make([]quorate.Value, len(reply.List()))
		for i, element := range reply.List() {
			list[i] = valueOf(element)
		}
		return values.List(list...)
	}
	return values.Bytes(reply.Text())
}
