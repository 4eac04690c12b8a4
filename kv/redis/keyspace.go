package redis

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/redis/multidb"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/respapi"
	"github.com/quorate/quorate/values"
)

// keyspaceCommands returns the commands about all keys.
func keyspaceCommands() []respapi.Command {
	scans := &scans{positions: newPositions()}
	return []respapi.Command{
		{Name: "SCAN", Call: scans.call, Reply: scans.reply},
	}
}

// allKeysCommands returns the commands that take several calls to cover all keys, so that they do not
// delay others. In a transaction or a script they are a part of it.
func allKeysCommands() map[string]collectionCommand {
	return map[string]collectionCommand{
		"KEYS":     {read: keysInTx, run: keys},
		"DBSIZE":   {read: dbSizeInTx, run: dbSize},
		"FLUSHALL": {write: flushAllInTx, reply: constant(ok()), run: flushAll},
		"FLUSHDB":  {write: flushInTx, reply: constant(ok()), run: flush},
	}
}

// keysInTx is KEYS pattern.
func keysInTx(view *quorate.View, args [][]byte) (quorate.Value, error) {
	var found []quorate.Value
	scan := kv.Scan{Limit: kv.ScanMax, Pattern: args[0]}
	for more := len(args[0]) > 0; more; {
		page, err := scan.Read(view)
		if err != nil {
			return quorate.Value{}, err
		}
		for _, key := range page.Keys {
			found = append(found, values.Bytes(string(key)))
		}
		scan.After, more = page.Next, page.More
	}
	return values.List(found...), nil
}

// dbSizeInTx is DBSIZE.
func dbSizeInTx(view *quorate.View, _ [][]byte) (quorate.Value, error) {
	n, size := int64(0), kv.Size{}
	for more := true; more; {
		part, err := size.Read(view)
		if err != nil {
			return quorate.Value{}, err
		}
		n += part.Keys
		size.After, more = part.Next, part.More
	}
	return values.Int(n), nil
}

// flushInTx is FLUSHDB [ASYNC | SYNC].
func flushInTx(tx *quorate.Tx, args [][]byte) (quorate.Value, error) {
	if !validFlush(args) {
		return quorate.Value{}, refuse(errSyntax)
	}
	for {
		if flushed, err := (kv.Flush{}).Apply(tx); err != nil || !flushed.More {
			return quorate.Value{}, err
		}
	}
}

// flushAllInTx is FLUSHALL [ASYNC | SYNC]. It skips the databases in which its user may read nothing, unless that is all.
func flushAllInTx(tx *quorate.Tx, args [][]byte) (_ quorate.Value, err error) {
	user, flushed := bridge.Handle(&tx.View).At().User, false
	for database := 0; database < kv.Databases && err == nil; database++ {
		if multidb.CheckDatabase(&tx.View, database) != nil || user != nil && !user.MayReadDatabase(database) {
			continue
		}
		multidb.InDatabase(&tx.View, database, func() { _, err = flushInTx(tx, args) })
		flushed = true
	}
	if !flushed {
		return flushInTx(tx, args) // fails with the cause
	}
	return quorate.Value{}, err
}

func validFlush(args [][]byte) bool {
	return len(args) == 0 || len(args) == 1 && (word(args[0]) == "SYNC" || word(args[0]) == "ASYNC")
}

const (
	// keysMax bounds the reply of KEYS. All its keys are in memory at once, with about 100 bytes
	// each.
	keysMax = 1_000_000
	// keysBytesMax bounds their bytes.
	keysBytesMax = 64 << 20
)

// keys is KEYS pattern. It reads all keys in pages; each page is consistent.
func keys(ctx context.Context, on quorate.Executor, args [][]byte) respapi.Value {
	if len(args[0]) == 0 {
		return respapi.Array() // the empty pattern matches only the empty key
	}
	var (
		found []respapi.Value
		bytes int
	)
	scan := kv.Scan{Limit: kv.ScanMax, Pattern: args[0]}
	for more := true; more; {
		page, err := quorate.Ask(ctx, on, scan)
		if err != nil {
			return respapi.ErrorReply(notApplied(err))
		}
		for _, key := range page.Keys {
			found = append(found, respapi.Bulk(string(key)))
			bytes += len(key)
		}
		if len(found) > keysMax || bytes > keysBytesMax {
			return respapi.ErrorReply(newError(fmt.Sprintf("more than %d keys or %d bytes match: use SCAN", keysMax, keysBytesMax)))
		}
		scan.After, more = page.Next, page.More
	}
	return respapi.Array(found...)
}

// notApplied returns the error of a query without OutcomeUnknown: a query has no effect.
func notApplied(err error) error {
	failure, ok := errors.AsType[*quorate.Error](err)
	if !ok {
		return err
	}
	certain := *failure
	certain.OutcomeUnknown = false
	return &certain
}

// dbSize is DBSIZE. It counts the keys in parts; each part is consistent.
func dbSize(ctx context.Context, on quorate.Executor, _ [][]byte) respapi.Value {
	count, err := countKeys(ctx, on, false)
	if err != nil {
		return respapi.ErrorReply(notApplied(err))
	}
	return respapi.Int(count.Keys)
}

func countKeys(ctx context.Context, on quorate.Executor, expiring bool, options ...quorate.Option) (all kv.Count, err error) {
	size := kv.Size{Expiring: expiring}
	for {
		part, err := quorate.Ask(ctx, on, size, options...)
		if err != nil {
			return kv.Count{}, err
		}
		all.Keys += part.Keys
		all.Expiring += part.Expiring
		if !part.More {
			return all, nil
		}
		size.After = part.Next
	}
}

// flush is FLUSHDB [ASYNC | SYNC]. It deletes all keys in parts, in their order, and
// replies when all are deleted.
func flush(ctx context.Context, on quorate.Executor, args [][]byte) respapi.Value {
	if !validFlush(args) {
		return respapi.ErrorReply(errSyntax)
	}
	if _, err := flushDatabase(ctx, on); err != nil {
		return respapi.ErrorReply(err)
	}
	return ok()
}

// flushDatabase deletes the keys of one database, and reports whether there were any.
func flushDatabase(ctx context.Context, on quorate.Executor) (deleted bool, err error) {
	var part kv.Flush
	for {
		flushed, err := quorate.Do(ctx, on, part)
		if err != nil {
			return deleted, partial(err, deleted)
		}
		deleted = deleted || flushed.Deleted > 0
		if !flushed.More {
			return deleted, nil
		}
		part.After = &flushed.Next
	}
}

// flushAll is FLUSHALL [ASYNC | SYNC]: flush for each database. Like flushAllInTx it skips the forbidden ones.
func flushAll(ctx context.Context, on quorate.Executor, args [][]byte) respapi.Value {
	if !validFlush(args) {
		return respapi.ErrorReply(errSyntax)
	}
	if selected, ok := on.(multidb.Database); ok {
		on = selected.Unwrap()
	}
	databases, err := databasesToFlush(ctx, on)
	if err != nil {
		return respapi.ErrorReply(notApplied(err))
	}
	var forbidden error
	allowed, deleted := false, false
	for _, database := range databases {
		some, err := flushDatabase(ctx, multidb.OnDatabase(on, database))
		switch {
		case err == nil:
			allowed, deleted = true, deleted || some
		case some || quorate.CodeOf(err) != quorate.CodeForbidden:
			return respapi.ErrorReply(partial(err, deleted && !some))
		default:
			forbidden = cmp.Or(forbidden, err)
		}
	}
	if !allowed {
		return respapi.ErrorReply(forbidden)
	}
	return ok()
}

// databasesToFlush returns database 0, and the others unless they are known to be empty: a write takes far longer than a read.
func databasesToFlush(ctx context.Context, on quorate.Executor) ([]int, error) {
	var calls []quorate.Call
	for database := 1; database < multidb.DatabasesOf(on.Service()); database++ {
		call, err := on.Service().Call(kv.Size{Limit: 1}, kv.InDatabase(database))
		if err != nil {
			return nil, err
		}
		calls = append(calls, call)
	}
	databases := []int{0}
	for i, reply := range on.Execute(ctx, calls) {
		switch {
		case reply.Err != nil && quorate.CodeOf(reply.Err) != quorate.CodeForbidden:
			return nil, reply.Err
		case reply.Err != nil || reply.Value.Field("keys").Int() > 0:
			databases = append(databases, i+1)
		}
	}
	return databases, nil
}

// partial returns the error of a part. If there were parts before it, some keys are deleted and the
// outcome is unknown.
func partial(err error, before bool) error {
	failure, ok := errors.AsType[*quorate.Error](err)
	if !ok || !before {
		return err
	}
	partly := *failure
	partly.OutcomeUnknown = true
	partly.Message = "some keys were already deleted: " + failure.Error()
	return &partly
}

// keyCounter counts keys for INFO, which clients call often and which need not be exact. It returns
// the same count for ten times as long as counting took, so that at most a tenth of the time is
// spent on counting. The node counts in its own state, however old, so that INFO works without a
// majority.
type keyCounter struct {
	mu    sync.Mutex // held while counting
	count kv.Count
	stale time.Time
}

const (
	countTimeRatio = 10
	countAgeMax    = 365 * 24 * time.Hour
)

// keyCounters has a counter for each database.
type keyCounters [kv.Databases]keyCounter

// keys is respapi.Table.Keys.
func (all *keyCounters) keys(ctx context.Context, on quorate.Executor) (keys, expiring int64, err error) {
	selected, _ := on.(multidb.Database)
	return all[selected.Number].keys(ctx, on)
}

func (c *keyCounter) keys(ctx context.Context, on quorate.Executor) (keys, expiring int64, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	start := time.Now()
	if start.After(c.stale) {
		if c.count, err = countKeys(ctx, on, true, quorate.Stale(countAgeMax)); err != nil {
			return 0, 0, notApplied(err)
		}
		end := time.Now()
		c.stale = end.Add(countTimeRatio * end.Sub(start))
	}
	return c.count.Keys, c.count.Expiring, nil
}
