package integrity

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/raftgroup"
	"github.com/quorate/quorate/internal/transport"
)

// A node that has needed another member for repairsMax repairs within repairsPeriod is not repaired again: its machine
// would only produce more wrong answers.
const (
	repairsMax    = 4
	repairsPeriod = 24 * time.Hour
)

// Refusal returns why damage must not be repaired from the other members, or "".
func (r Record) Refusal(noRepair bool, now time.Time) string {
	switch {
	case len(r.Replacements) >= repairsMax && now.Sub(r.Replacements[0]).Abs() < repairsPeriod:
		return fmt.Sprintf("this node was repaired %d times within a day, so its disk or its memory is probably faulty: test or replace the hardware", repairsMax)
	case noRepair:
		return "automatic repair is switched off"
	}
	return ""
}

// StopError stops a node whose state is unusable, and is not repaired.
type StopError struct {
	Damage error
	// Refusal is why the node is not repaired although the other members have a sound majority. It is "" if the node is
	// the only member.
	Refusal string
}

// Error returns the text of the damage.
func (e *StopError) Error() string { return e.Damage.Error() }

// Unwrap returns the damage.
func (e *StopError) Unwrap() error { return e.Damage }

// refillState is what AsideFolder needs and has decided for the current store.
type refillState struct {
	// expendable is true if the other members had a sound majority at the last look.
	expendable bool
	folder     string
	// deleted is true if the state was deleted to make room.
	deleted bool
}

// AsideFolder is raftgroup.SnapshotOptions.AsideFolder. A state that was only suspect is not kept.
func (m *Monitor) AsideFolder() string {
	m.mu.Lock()
	refills, damaged := m.refills, m.known.state != nil
	m.mu.Unlock()
	if !damaged || refills.deleted {
		return ""
	}
	folder := m.config.AsideFolder(!refills.expendable)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.refills.folder = folder
	return folder
}

// condition is what a member says about its state.
type condition struct {
	Sound      bool  `json:"sound"`
	StateBytes int64 `json:"state_bytes"`
}

var conditionMethod = method[struct{}, condition]{methodCondition, func(m *Monitor, _ context.Context, _ transport.NodeID, _ struct{}) (condition, error) {
	machine := m.parts.Machine
	return condition{Sound: machine.Store().Damage() == nil && machine.Meta().Index > 0, StateBytes: machine.DiskBytes()}, nil
}}

// repair makes one attempt to replace the damaged state, and reports whether it has.
func (m *Monitor) repair(known knownDamage) bool {
	group, kind, unusable := m.parts.Group, known.state.Kind, known.store.Unusable()
	members := group.Members()
	if len(members) == 1 && members[0].ID == m.parts.Self {
		m.setNext(kind, "there is no other member: restore a backup into an empty data directory, and keep this one until that has worked")
		if unusable != nil {
			m.parts.Stop(&StopError{Damage: unusable})
		}
		return false
	}
	sound, stateBytes := m.findSound(members)
	expendable := hasSoundMajority(votersOf(members), sound)
	m.mu.Lock()
	m.refills.expendable = expendable
	m.mu.Unlock()

	refusal := m.config.Journal.Record().Refusal(m.config.NoRepair, m.now())
	switch {
	case refusal != "" && expendable && (unusable != nil || !m.config.NoRepair):
		m.parts.Stop(&StopError{Damage: known.store.Damage(), Refusal: refusal})
	case refusal != "":
		m.setNext(kind, refusal+"; the node continues to vote")
	case len(sound) == 0:
		m.setNext(kind, "no sound member answers that runs this release: start or upgrade the other members, and keep this data directory; "+
			"if all copies are damaged, restore a backup")
	case group.Leader().ID == "":
		m.setNext(kind, "the node refills its state once the cluster has a leader")
	default:
		return m.refill(known, m.chooseSource(members, sound, known.trusted), stateBytes, expendable)
	}
	return false
}

// findSound returns the other members that know no damage of their own, and the size of the smallest of their states.
func (m *Monitor) findSound(members []raftgroup.Member) (sound []transport.NodeID, stateBytes int64) {
	ctx, cancel := context.WithTimeout(m.ctx, prepareTimeouts*m.parts.ElectionTimeout)
	defer cancel()
	conditions, _ := conditionMethod.askAll(ctx, m, members, struct{}{})
	for id, c := range conditions {
		if c.Sound && id != m.parts.Self {
			if len(sound) == 0 || c.StateBytes < stateBytes {
				stateBytes = c.StateBytes
			}
			sound = append(sound, id)
		}
	}
	return sound, stateBytes
}

// chooseSource picks one of the sound members, if possible from the majority that has outvoted this node. The choice is
// random, so that a member which cannot send does not block the repair.
func (m *Monitor) chooseSource(members []raftgroup.Member, sound, trusted []transport.NodeID) transport.Member {
	if both := intersection(sound, trusted); len(both) > 0 {
		sound = both
	}
	slices.Sort(sound)
	return only(members, []transport.NodeID{sound[rand.N(len(sound))]})[0].Member
}

func (m *Monitor) refill(known knownDamage, source transport.Member, stateBytes int64, expendable bool) bool {
	kind, generation := known.state.Kind, m.parts.Snapshots.Generation()
	if known.store != m.parts.Machine.Store() {
		return true // a snapshot of the leader has replaced it
	}
	m.setNext(kind, "the node refills its state from "+m.parts.Name(source.ID))
	var err error
	if !m.config.MakeRoom(stateBytes) && expendable {
		m.mu.Lock()
		m.refills.deleted = true
		m.mu.Unlock()
		m.log.Warn("the disk has no room for two states, so the damaged one is deleted; the other members have a sound majority")
		err = m.parts.Snapshots.DeleteDamaged(generation)
	}
	if err == nil {
		err = m.parts.Group.Refill(m.ctx, source)
	}
	if err != nil && m.ctx.Err() == nil {
		m.setNext(kind, fmt.Sprintf("the refill from %s has failed, and is retried: %v", m.parts.Name(source.ID), err))
	}
	m.observeState()
	return err == nil
}
