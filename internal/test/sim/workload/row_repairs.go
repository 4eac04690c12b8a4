package workload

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
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/rowtool"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/world"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/kv/redis"
	"github.com/quorate/quorate/rows"
)

// repairedKeys compares what an administrator has got with the model.
type repairedKeys struct{ Step, Got, Want string }

var repairedKeysCheck = feature.NewCheck(feature.Check[repairedKeys]{
	Name: "row-repairs", Promise: 3, Rule: "a repair, restore, file of changes or deletion by prefix changes exactly its rows, once",
	Holds: func(e repairedKeys) bool { return e.Got == e.Want }, Sound: repairedKeys{Got: "a", Want: "a"}, Broken: repairedKeys{Want: "a"},
})

// rowAdmin is the only writer of its keys, which hold lists. lengths has their lengths, 0 for no key.
type rowAdmin struct {
	*feature.Actor
	lengths map[string]int
}

var _ = feature.Register(feature.Feature{Name: "row-repairs", Class: feature.ClassWorkload, Run: func(a *feature.Actor) {
	admin := rowAdmin{a, make(map[string]int)}
	for a.Think(500 * time.Millisecond) {
		admin.change()
		_ = admin.compare() // it may fail during faults
	}
	a.AwaitRecovery()
	a.Insist("read the repaired keys", admin.compare)
}})

func (a rowAdmin) expect(step string, got, want any) {
	a.Activate()
	repairedKeysCheck.On(a.World, repairedKeys{step, fmt.Sprint(got), fmt.Sprint(want)})
}

func (a rowAdmin) change() {
	prefix := fmt.Sprint(a.Name, "/", a.Random.IntN(2), "/")
	name, id := fmt.Sprint(prefix, a.Random.IntN(2)), a.NewID()
	key, exists := rows.Key{Table: "kv", Key: []byte(strconv.Quote(name))}, a.lengths[name] > 0
	switch a.Random.IntN(7) {
	case 0:
		a.deletePrefix(kv.DeletePrefix{Prefix: kv.Key(prefix), DryRun: a.Random.IntN(2) == 0})
	case 1:
		_, err := edit(a.Actor, func(e *rows.Editor) (json.RawMessage, error) { return e.Delete(a.Ctx, id, key) })
		if err == nil || quorate.CodeOf(err) == quorate.CodeNotFound {
			a.expect("delete "+name, err == nil, exists)
			a.lengths[name] = 0
		}
	case 2:
		change := rows.Change{Row: []byte(`{"list":["x"]}`), Overwrite: true} // the list may be large
		if previous, err := edit(a.Actor, func(e *rows.Editor) (json.RawMessage, error) { return e.Put(a.Ctx, id, key, change) }); err == nil {
			a.expect("put "+name, previous != nil, exists)
			a.lengths[name] = 1
		}
	case 3:
		a.applyFile(prefix, id)
	default:
		length, options := 1+a.Random.IntN(200), rows.RestoreOptions{Overwrite: a.Random.IntN(2) == 0}
		lines := a.exportList(name, length)
		report, err := edit(a.Actor, func(e *rows.Editor) (rows.Report, error) {
			return e.Restore(a.Ctx, id, bytes.NewReader(lines), options)
		})
		if err == nil {
			a.expect("restore "+name, report.Restored == 1, options.Overwrite || !exists)
		}
		if report.Restored == 1 {
			a.lengths[name] = length
		}
	}
}

// applyFile deletes one key of a prefix, and creates the other on the condition that it is absent. The file is atomic.
func (a rowAdmin) applyFile(prefix string, id quorate.CallID) {
	first := a.Random.IntN(2)
	deleted, created := fmt.Sprint(prefix, first), fmt.Sprint(prefix, 1-first)
	lines := fmt.Sprintf(`{"op":"delete","table":"kv","key":%q} {"op":"put","table":"kv","key":%q,"row":{"list":[%q]},"if_absent":true}`, deleted, created, id)
	options := rows.ApplyOptions{DryRun: a.Random.IntN(4) == 0}
	applied, err := edit(a.Actor, func(e *rows.Editor) (rows.Applied, error) {
		return e.Apply(a.Ctx, id, strings.NewReader(lines), options)
	})
	if err != nil {
		return
	}
	a.expect("apply a file to "+prefix, applied.NotApplied == 0, a.lengths[created] == 0)
	if applied.NotApplied == 0 && !options.DryRun {
		a.lengths[deleted], a.lengths[created] = 0, 1
	}
}

func (a rowAdmin) deletePrefix(command kv.DeletePrefix) {
	batch, err := feature.Settle(a.Actor, command)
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
	_, err := quorate.Do(a.Ctx, source, redis.Eval{Script: "redis.call('RPUSH', KEYS[1], unpack(ARGV))", Keys: []string{name}, Args: slices.Repeat([]string{"x"}, length)})
	if err == nil {
		err = rowtool.ExportRows(bridge.Handle(bridge.NewView(redis.Service, source.Data, core.ApplyContext{})), func(line []byte) error {
			lines = append(lines, line...)
			return nil
		})
	}
	if err != nil && a.Ctx.Err() == nil {
		panic(err) // a mistake of the simulator
	}
	return lines
}

func (a rowAdmin) compare() error {
	for _, name := range slices.Sorted(maps.Keys(a.lengths)) {
		value, err := quorate.Ask(a.Ctx, a.Program().Client, kv.Get{Key: kv.Key(name)})
		if err != nil && quorate.CodeOf(err) != quorate.CodeNotFound {
			return err
		}
		a.expect("length of "+name, len(value.List()), a.lengths[name])
	}
	return a.compareList()
}

// compareList lists the keys through a random node, which must know each change that has been answered.
func (a rowAdmin) compareList() error {
	query := rows.Query{Table: "kv", From: []byte(strconv.Quote(a.Name + "/")), To: []byte(strconv.Quote(a.Name + "/~")), Backward: a.Random.IntN(2) == 0}
	lines, err := edit(a.Actor, func(e *rows.Editor) (string, error) {
		var out strings.Builder
		_, err := e.List(a.Ctx, query, &out)
		return out.String(), err
	})
	if err != nil {
		return err
	}
	var got []string
	for line := range strings.Lines(lines) {
		var listed struct{ Key string }
		_ = json.Unmarshal([]byte(line), &listed) // an empty key differs from the model
		got = append(got, listed.Key)
	}
	want := slices.DeleteFunc(slices.Sorted(maps.Keys(a.lengths)), func(name string) bool { return a.lengths[name] == 0 })
	if query.Backward {
		slices.Reverse(want)
	}
	a.expect("list of the keys", got, want)
	return nil
}

// edit repeats a change through random nodes until its outcome is known.
func edit[R any](a *feature.Actor, change func(*rows.Editor) (R, error)) (result R, err error) {
	for uncertain := false; a.Ctx.Err() == nil; a.Sleep(world.RetryPause) {
		l := a.NewerNode(a.Random.IntN(len(a.Machines)))
		if l == nil {
			continue
		}
		result, err = change(rows.New(l.Node, nil))
		fenced := l.Machine.Running() != l // it has lost its power, so nobody would have got its reply
		uncertain = uncertain || fenced || quorate.OutcomeUnknown(err)
		code := quorate.CodeOf(err)
		if isAnswer := err == nil || code == quorate.CodeNotFound || code == quorate.CodeFailed; !uncertain || isAnswer && !fenced {
			return result, err
		}
		a.LogEvent("%s repeats an edit after n%d has answered: %v", a.Name, l.Machine.Index, err)
	}
	return result, a.Ctx.Err()
}
