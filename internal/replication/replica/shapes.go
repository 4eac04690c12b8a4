package replica

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"slices"
	"time"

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

// CheckShapes returns a statemachine.ErrShape if this release would misread the state. With final, it ignores
// conflicts that a state may have because it is behind.
func (r *Replica) CheckShapes(final bool) error {
	conflicts := r.machine.ShapeConflicts()
	if final {
		conflicts = slices.DeleteFunc(slices.Clone(conflicts), shape.Transient)
	}
	return statemachine.ShapeError(conflicts)
}

// shapesReady is the part of Ready that is about shapes.
func (r *Replica) shapesReady(leads bool) error {
	if leads && r.machine.ShapesOverdue() {
		return errors.New("the shapes of the tables are not recorded yet")
	}
	return r.CheckShapes(false)
}

// guardShapes stops the replica if its release would misread the current state of the cluster.
func (r *Replica) guardShapes(ctx context.Context, reader *reader) {
	for reported := false; ctx.Err() == nil; {
		changed := r.machine.ShapesChanged()
		var again <-chan time.Time
		switch {
		case r.CheckShapes(false) != nil:
			if err := r.confirmConflict(ctx, reader); err != nil {
				r.config.Failed(err)
				return
			}
			again = time.After(shapesInterval)
		case reported:
		case r.Ready() == nil:
			r.ReportShapes()
			reported = true
		default:
			again = time.After(retryPauses.Max)
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case <-again:
		}
	}
}

// confirmConflict returns a statemachine.ErrShape if the state has caught up with the leader, and still conflicts.
func (r *Replica) confirmConflict(ctx context.Context, reader *reader) error {
	ctx, cancel := context.WithTimeout(ctx, defaultTimeout)
	defer cancel()
	return r.CheckShapes(reader.refresh(ctx) != nil)
}

// ReportShapes logs what this release has left out of the state or has changed in it, each thing once.
func (r *Replica) ReportShapes() {
	if !r.calls.add() {
		return
	}
	defer r.calls.remove()
	for _, warning := range r.machine.ShapeWarnings() {
		if _, logged := r.shapeWarnings.LoadOrStore(warning.Error(), nil); !logged {
			r.config.Log.Warn("this release differs from the data of the cluster", "error", warning)
		}
	}
}

// The request of MethodRecord is a uvarint of an offset. The reply is a sentRecord as JSON, from
// that offset on and at most recordPageBytes of it.

// sentRecord is the recorded tables and indexes. Release v0.3.0 sends and reads no contents.
type sentRecord struct {
	shape.Schema
	shape.Contents
}

// recordPageBytes fits a frame to a node that is in no cluster.
const recordPageBytes = 48 << 10

func (r *Replica) serveRecord(_ context.Context, _ transport.Member, body []byte, reply func([]byte, error)) {
	accepted := r.calls.run(func(context.Context) {
		recorded := r.machine.RecordedSchema()
		text, err := json.Marshal(sentRecord{shape.Schema{Tables: recorded.Tables, Indexes: recorded.Indexes}, r.machine.Contents()})
		offset, _ := binary.Uvarint(body)
		text = text[min(offset, uint64(len(text))):]
		reply(text[:min(len(text), recordPageBytes)], err)
	})
	if !accepted {
		reply(nil, closed())
	}
}

// recordPagesMax bounds the record that a node fetches before it joins: 48 MiB.
const recordPagesMax = 1 << 10

// CheckShapesOf returns a statemachine.ErrShape if this release would misread the data of a leader, before this node
// joins its cluster. A member that stops after it has got its vote could cost a small cluster its majority.
func (r *Replica) CheckShapesOf(ctx context.Context, leader transport.Member) error {
	var text []byte
	for range recordPagesMax {
		page, err := r.port.Call(ctx, leader, transport.Probe, transport.MethodRecord, binary.AppendUvarint(nil, uint64(len(text))))
		if _, answered := errors.AsType[*transport.RemoteError](err); answered {
			return nil // release v0.2.0 has no record
		}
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
	release := r.machine.Release()
	return statemachine.ShapeError(append(recorded.Conflicts(release), recorded.Gaps(release, recorded.Contents)...))
}

func decodeSchema(text []byte) (*sentRecord, error) {
	s := new(sentRecord)
	if json.Unmarshal(text, s) != nil || !s.Valid() {
		return nil, errors.New("the shapes that another node sent cannot be read")
	}
	return s, nil
}
