package sim_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/engine"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/kv/redis"
	"github.com/quorate/quorate/rows"
)

// repairedKeys compares what an administrator has got with the model.
type repairedKeys struct{ Step, Got, Want string }

var repairedKeysCheck = newCheck(check[repairedKeys]{
	name: "row-repairs", promise: 3, rule: "a repair, restore or deletion by prefix changes exactly its rows, once",
	holds: func(e repairedKeys) bool { return e.Got == e.Want }, sound: repairedKeys{Got: "a", Want: "a"}, broken: repairedKeys{Want: "a"},
})

// rowAdmin is the only writer of its keys, which hold lists. lengths has their lengths, 0 for no key.
type rowAdmin struct {
	*actor
	lengths map[string]int
}

var _ = register(feature{name: "row-repairs", class: classWorkload, run: func(a *actor) {
	admin := rowAdmin{a, make(map[string]int)}
	for a.think(500 * time.Millisecond) {
		admin.change()
		_ = admin.compare() // it may fail during faults
	}
	a.awaitRecovery()
	a.insist("read the repaired keys", admin.compare)
}})

func (a rowAdmin) expect(step string, got, want any) {
	a.activate()
	repairedKeysCheck.on(a.simulation, repairedKeys{step, fmt.Sprint(got), fmt.Sprint(want)})
}

func (a rowAdmin) change() {
	prefix := fmt.Sprint(a.name, "/", a.random.IntN(2), "/")
	name, id := fmt.Sprint(prefix, a.random.IntN(2)), a.newID()
	key, exists := rows.Key{Table: "kv", Key: []byte(strconv.Quote(name))}, a.lengths[name] > 0
	switch a.random.IntN(6) {
	case 0:
		a.deletePrefix(kv.DeletePrefix{Prefix: kv.Key(prefix), DryRun: a.random.IntN(2) == 0})
	case 1:
		_, err := edit(a.actor, func(e *rows.Editor) (json.RawMessage, error) { return e.Delete(a.ctx, id, key) })
		if err == nil || quorate.CodeOf(err) == quorate.CodeNotFound {
			a.expect("delete "+name, err == nil, exists)
			a.lengths[name] = 0
		}
	case 2:
		change := rows.Change{Row: []byte(`{"list":["x"]}`), Overwrite: true} // the list may be large
		if previous, err := edit(a.actor, func(e *rows.Editor) (json.RawMessage, error) { return e.Put(a.ctx, id, key, change) }); err == nil {
			a.expect("put "+name, previous != nil, exists)
			a.lengths[name] = 1
		}
	default:
		length, options := 1+a.random.IntN(200), rows.RestoreOptions{Overwrite: a.random.IntN(2) == 0}
		lines := a.exportList(name, length)
		report, err := edit(a.actor, func(e *rows.Editor) (rows.Report, error) {
			return e.Restore(a.ctx, id, bytes.NewReader(lines), options)
		})
		if err == nil {
			a.expect("restore "+name, report.Restored == 1, options.Overwrite || !exists)
		}
		if report.Restored == 1 {
			a.lengths[name] = length
		}
	}
}

func (a rowAdmin) deletePrefix(command kv.DeletePrefix) {
	batch, err := settle(a.actor, command)
	if err != nil {
		return
	}
	matches := 0
	for name, length := range a.lengths {
		if length == 0 || !strings.HasPrefix(name, string(command.Prefix)) || batch.More && name > string(batch.Next) {
			continue
		}
		matches++
		if !command.DryRun {
			a.lengths[name] = 0
		}
	}
	a.expect(fmt.Sprintf("%+v", command), batch.Keys, matches)
}

// exportList returns the exported rows of another state, which has one list.
func (a rowAdmin) exportList(name string, length int) (lines []byte) {
	source := inmem.New(redis.Service)
	_, err := quorate.Do(a.ctx, source, redis.Eval{Script: "redis.call('RPUSH', KEYS[1], unpack(ARGV))", Keys: []string{name}, Args: slices.Repeat([]string{"x"}, length)})
	if err == nil {
		err = bridge.Rows.Export(bridge.NewView(redis.Service, source.Data, engine.ApplyContext{}), func(line []byte) error {
			lines = append(lines, line...)
			return nil
		})
	}
	if err != nil && a.ctx.Err() == nil {
		panic(err) // a mistake of the simulator
	}
	return lines
}

func (a rowAdmin) compare() error {
	for _, name := range slices.Sorted(maps.Keys(a.lengths)) {
		value, err := quorate.Ask(a.ctx, a.program().client, kv.Get{Key: kv.Key(name)})
		if err != nil && quorate.CodeOf(err) != quorate.CodeNotFound {
			return err
		}
		a.expect("length of "+name, len(value.List()), a.lengths[name])
	}
	return nil
}

// edit repeats a change through random nodes until its outcome is known.
func edit[R any](a *actor, change func(*rows.Editor) (R, error)) (result R, err error) {
	for uncertain := false; a.ctx.Err() == nil; a.sleep(retryPause) {
		l := a.newerNode(a.random.IntN(len(a.machines)))
		if l == nil {
			continue
		}
		result, err = change(rows.New(l.node, nil))
		fenced := l.machine.running() != l // it has lost its power, so nobody would have got its reply
		uncertain = uncertain || fenced || quorate.OutcomeUnknown(err)
		code := quorate.CodeOf(err)
		if isAnswer := err == nil || code == quorate.CodeNotFound || code == quorate.CodeFailed; !uncertain || isAnswer && !fenced {
			return result, err
		}
		a.logEvent("%s repeats an edit after n%d has answered: %v", a.name, l.machine.index, err)
	}
	return result, a.ctx.Err()
}
