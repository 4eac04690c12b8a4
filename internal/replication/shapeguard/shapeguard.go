// Package shapeguard stops a node whose release would misread the data of its cluster. Package shape compares the types.
//
// Most of its tests need whole nodes, and are in node/shapes*_test.go:
//
//	go test ./node -run 'TestOpen_(ChangedType|SkippedRename)|RecordThatConflicts'
package shapeguard

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/base/syncmap"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/replication/inflight"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/types/shape"
)

// A release that would misread the data never uses it: the state machine refuses each call on such a state. The
// node is stopped as early as it can know that the conflict will stay:
//
//   - when it starts, by the state on its disk;
//   - before it joins, by the record of the leader;
//   - otherwise once it has caught up, since the log may pass through older records.

// shapesInterval is how often a node checks whether it has caught up, while its state conflicts.
const shapesInterval = 20 * time.Millisecond

// readyInterval is how often a node checks whether it can serve, until it has reported its warnings.
const readyInterval = 200 * time.Millisecond

// Guard compares the release of a node with the shapes that its cluster has recorded.
type Guard struct {
	machine *statemachine.Machine
	calls   *inflight.Calls
	log     *slog.Logger
	// warnings has the texts that ReportShapes has logged.
	warnings syncmap.Map
	// served is set once the node has been ready.
	served atomic.Bool
}

// New returns the guard of a state machine.
func New(machine *statemachine.Machine, calls *inflight.Calls, log *slog.Logger) *Guard {
	return &Guard{machine: machine, calls: calls, log: log}
}

// Serve registers the handlers of the guard.
func (g *Guard) Serve(port *transport.Transport) {
	port.Handle(transport.Probe, transport.MethodRecord, g.serveRecord)
	port.Handle(transport.Calls, transport.MethodCanRun, g.serveCanRun)
}

// Check returns a statemachine.ErrShape if this release would misread the state. With final, it ignores
// conflicts that a state may have because it is behind, and also refuses a backfill that would overwrite newer rows.
func Check(machine *statemachine.Machine, final bool) error {
	conflicts := machine.ShapeConflicts()
	if final {
		conflicts = slices.DeleteFunc(slices.Clone(conflicts), shape.Transient)
		conflicts = append(conflicts, machine.BackfillConflicts()...)
	}
	return statemachine.ShapeError(conflicts)
}

// Ready returns an error if the shapes keep this node from serving.
func (g *Guard) Ready(leads bool) error {
	if leads && g.machine.ShapesOverdue() {
		return errors.New("the shapes of the tables are not recorded yet")
	}
	return cmp.Or(Check(g.machine, false), g.checkBackfills())
}

// checkBackfills refuses a backfill that would overwrite newer rows, until the node has caught up for the first time. A later
// conflict stops only the backfills: one write of another release must not stop a majority.
func (g *Guard) checkBackfills() error {
	if g.served.Load() {
		return nil
	}
	return statemachine.ShapeError(g.machine.BackfillConflicts())
}

// Run returns an error if this release would misread the current state of the cluster, and nil when ctx ends. ready returns
// nil if the node can serve, and refresh once its state has caught up with the leader.
func (g *Guard) Run(ctx context.Context, ready func() error, refresh func(context.Context) error) error {
	for ctx.Err() == nil {
		changed := g.machine.ShapesChanged()
		var again <-chan time.Time
		if err := g.checkBackfills(); err != nil {
			return err
		}
		switch {
		case Check(g.machine, false) != nil:
			if err := g.confirmConflict(ctx, refresh); err != nil {
				return err
			}
			again = time.After(shapesInterval)
		case g.served.Load():
		case ready() == nil:
			g.served.Store(true)
			g.ReportShapes()
		default:
			again = time.After(readyInterval)
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case <-again:
		}
	}
	return nil
}

// confirmConflict returns a statemachine.ErrShape if the state has caught up with the leader, and still conflicts.
func (g *Guard) confirmConflict(ctx context.Context, refresh func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, core.ReplyWaitMin)
	defer cancel()
	return Check(g.machine, refresh(ctx) != nil)
}

// ReportShapes logs what this release has left out of the state or has changed in it, each thing once.
func (g *Guard) ReportShapes() {
	if !g.calls.Add() {
		return
	}
	defer g.calls.Done()
	for _, warning := range g.machine.ShapeWarnings() {
		if _, logged := g.warnings.LoadOrStore(warning.Error(), nil); !logged {
			LogWarnings(g.log, warning)
		}
	}
}

// LogWarnings logs results of statemachine.Machine.ShapeWarnings.
func LogWarnings(log *slog.Logger, warnings ...error) {
	for _, warning := range warnings {
		log.Warn("this release differs from the data of the cluster", "error", warning)
	}
}

// The request of MethodRecord is a uvarint of an offset. The reply is a sentRecord as JSON, from
// that offset on and at most recordPageBytes of it.

// sentRecord is the recorded tables and indexes.
type sentRecord struct {
	shape.Schema
	shape.Contents
}

// recordPageBytes fits a frame to a node that is in no cluster.
const recordPageBytes = 48 << 10

func (g *Guard) serveRecord(_ context.Context, _ transport.Member, body []byte, reply func([]byte, error)) {
	accepted := g.calls.Run(func(context.Context) {
		recorded := g.machine.RecordedSchema()
		text, err := json.Marshal(sentRecord{shape.Schema{Tables: recorded.Tables, Indexes: recorded.Indexes}, g.machine.Contents()})
		offset, _ := binary.Uvarint(body)
		text = text[min(offset, uint64(len(text))):]
		reply(text[:min(len(text), recordPageBytes)], err)
	})
	if !accepted {
		reply(nil, inflight.Closing())
	}
}

// recordPagesMax bounds the record that a node fetches before it joins: 48 MiB.
const recordPagesMax = 1 << 10

// CheckLeader returns a statemachine.ErrShape if this release would misread the data of a leader, before this node
// joins its cluster. A member that stops after it has got its vote could cost a small cluster its majority.
func (g *Guard) CheckLeader(ctx context.Context, port *transport.Transport, leader transport.Member) error {
	var text []byte
	for range recordPagesMax {
		page, err := port.Call(ctx, leader, transport.Probe, transport.MethodRecord, binary.AppendUvarint(nil, uint64(len(text))))
		if err != nil {
			return err
		}
		text = append(text, page...)
		if len(page) < recordPageBytes {
			break
		}
	}
	recorded, err := decodeSchema(text)
	if err != nil {
		return err
	}
	return statemachine.ShapeError(g.machine.ConflictsWith(&recorded.Schema, recorded.Contents))
}

func decodeSchema(text []byte) (*sentRecord, error) {
	s := new(sentRecord)
	if json.Unmarshal(text, s) != nil || !s.Valid() {
		return nil, errors.New("the shapes that another node sent cannot be read")
	}
	return s, nil
}

// serveCanRun replies with an error if this release conflicts with the records in the request, which are JSON.
func (g *Guard) serveCanRun(_ context.Context, _ transport.Member, body []byte, reply func([]byte, error)) {
	records, err := decodeSchema(body)
	if err == nil {
		err = statemachine.ShapeError(records.Conflicts(g.machine.Release()))
	}
	reply(nil, err)
}
