package incident

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/sim/draw"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/values"
)

const (
	// rowBytes is so large that the log has only a patch for an edit, and that the rows fill several blocks.
	rowCount, rowBytes = 8, 2 << 10
	// damagedKey is the last of those rows, and extraKey the key after it, which no client writes.
	damagedKey, extraKey kv.Key = "row/7", "row/8"
	// lastKey has the last write before the damage.
	lastKey kv.Key = "last"
)

// callTimeout is enough for an election.
const callTimeout = 8 * time.Second

// firstValue is the value with which a row is stored.
func firstValue(row int) []byte { return draw.Bytes(-1-row, rowBytes) }

// put writes a row. The cluster must be able to serve.
func (in *incident) put(key kv.Key, value []byte) {
	in.insist("write "+string(key), func(ctx context.Context, n *node.Node) error {
		_, err := quorate.Do(ctx, n, kv.Put{Key: key, Value: values.Bytes(value)})
		return err
	})
	in.rows[key] = [][]byte{value}
}

func (in *incident) storeRows() {
	for row := range rowCount {
		in.put(kv.Key(fmt.Sprint("row/", row)), firstValue(row))
	}
}

// useRow sends one command for the damaged row, which may fail.
func (in *incident) useRow() {
	m := in.anyRunning()
	if m == nil || in.story.Use == unused {
		return
	}
	ctx, cancel := context.WithTimeout(in.Ctx, callTimeout)
	defer cancel()
	var err error
	next := bytes.Clone(in.rows[damagedKey][0])
	if in.story.Use == edit {
		next = append(next, "appended"...)
		_, err = quorate.Do(ctx, m.node, kv.Append{Key: damagedKey, Value: values.Bytes(next[rowBytes:])})
	} else {
		next[in.wrongByte] ^= 1
		next[(in.wrongByte+rowBytes/2)%rowBytes]++
		_, err = quorate.Do(ctx, m.node, kv.Put{Key: damagedKey, Value: values.Bytes(next), XX: new(in.story.Row != missingRow)})
	}
	in.LogEvent("%s through %s: %v", in.story.Use, m.name(), err)
	if err == nil {
		in.rows[damagedKey] = [][]byte{next}
	} else if quorate.OutcomeUnknown(err) {
		in.rows[damagedKey] = append(in.rows[damagedKey], next)
	}
}

// wrongKeys returns the keys for which a node answers with another value than the clients have stored, or the error of a read.
func (in *incident) wrongKeys(n *node.Node) (wrong []kv.Key, err error) {
	ctx, cancel := context.WithTimeout(in.Ctx, callTimeout)
	defer cancel()
	for _, key := range append(slices.Sorted(maps.Keys(in.rows)), extraKey) {
		value, err := quorate.Ask(ctx, n, kv.Get{Key: key})
		missing := quorate.CodeOf(err) == quorate.CodeNotFound
		if err != nil && !missing {
			return wrong, err
		}
		if !in.isRight(key, value.Text(), missing) {
			wrong = append(wrong, key)
		}
	}
	return wrong, nil
}

func (in *incident) isRight(key kv.Key, value string, missing bool) bool {
	if missing {
		return in.rows[key] == nil
	}
	return slices.ContainsFunc(in.rows[key], func(right []byte) bool { return string(right) == value })
}
