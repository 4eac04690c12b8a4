package integrity

import (
	"context"
	"maps"
	"slices"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/backoff"
	"github.com/quorate/quorate/internal/replication/transport"
)

// choice is an operator's decision that the state of one member is right. A member may receive it several times.
type choice struct {
	Source transport.NodeID `json:"source"`
	// Equal has the members with the contents of the source, including the source. Differing has the generation of each state
	// that is to be replaced. A member that was not compared is in neither.
	Equal     []transport.NodeID          `json:"equal"`
	Differing map[transport.NodeID]uint64 `json:"differing,omitempty"`
}

// Choose ends all disputes and suspicions in favor of the state of a member, and waits until the members that differ from it
// have refilled theirs.
func (m *Monitor) Choose(ctx context.Context, source transport.NodeID) error {
	return m.onRequest(ctx, func(ctx context.Context) error {
		c, err := m.prepareChoice(ctx, source)
		if err != nil {
			return err
		}
		// The choice is repeated, because a leader that differs can make the source suspect again until it has heard of it.
		for silent := 0; ; {
			conditions := m.conditions(ctx, only(m.parts.Group.Members(), slices.Concat(c.Equal, slices.Collect(maps.Keys(c.Differing)))))
			waiting := slices.DeleteFunc(slices.Sorted(maps.Keys(c.Differing)), func(id transport.NodeID) bool {
				return conditions[id].Sound && conditions[id].Generation > c.Differing[id]
			})
			m.tell(ctx, m.parts.Group.Members(), report{Choice: &c})
			if len(waiting) == 0 && conditions[source].Sound {
				break
			}
			if !isSubset(append(waiting, source), slices.Collect(maps.Keys(conditions))) {
				silent++
			}
			if silent == retryTimeoutsMax || !backoff.Sleep(ctx, m.parts.ElectionTimeout/2) {
				return &quorate.Error{Code: quorate.CodeUnavailable, OutcomeUnknown: true,
					Message: "the members have not confirmed the choice, but those that have heard of it continue: see the status"}
			}
		}
		_, _ = m.compareAll(ctx, Comparison{Period: Period{Began: m.now()}}, false) // it confirms the new copies if it can
		return nil
	})
}

// prepareChoice compares the members with the source.
func (m *Monitor) prepareChoice(ctx context.Context, source transport.NodeID) (choice, error) {
	members, name := m.parts.Group.Members(), m.parts.Name(source)
	c := choice{Source: source, Equal: idsOf(members), Differing: make(map[transport.NodeID]uint64)}
	all := series{monitor: m}
	for request := (digestRequest{Slice: slice{Bytes: demandSliceBytes}}); ; {
		result := all.compare(ctx, request)
		chosen, answered := result.digests[source]
		switch {
		case !answered:
			return c, quorate.Errorf(quorate.CodeUnavailable, "%s is down, behind or damaged, so its copy cannot be chosen; nothing was changed", name)
		case slices.Contains(result.odd, source):
			return c, quorate.Errorf(quorate.CodeInvalid, "%s differs from an independent majority in table %s: choose one of %s", name, result.table, m.names(result.agreeing))
		}
		for id, d := range result.digests {
			if !d.equal(chosen) {
				c.Differing[id] = d.Generation
			}
		}
		c.Equal = slices.DeleteFunc(intersection(c.Equal, result.answered()), func(id transport.NodeID) bool { return c.Differing[id] > 0 })
		if request.Slice.From = chosen.Next; chosen.Next == nil {
			break
		}
	}
	if len(intersection(c.Equal, votersOf(members))) == 0 { // no member could lead during the refills
		return c, quorate.Errorf(quorate.CodeInvalid, "%s has no vote, and no voter has its contents: choose a voter, or write the right rows", name)
	}
	return c, nil
}

// takeChoice carries out this node's part of a choice.
func (m *Monitor) takeChoice(c choice) {
	store := m.parts.Machine.Store()
	if c.Differing[m.parts.Self] == m.parts.Snapshots.Generation() && store.Unusable() == nil {
		damage := m.newDamage(Contents, "the contents of this node differ from those of "+m.parts.Name(c.Source)+", whose copy an operator has chosen")
		damage.Chosen = c.Source
		m.condemn(store, damage)
	}
	m.mu.Lock()
	accepted := m.known.suspicion != nil && m.known.state == nil && slices.Contains(c.Equal, m.parts.Self)
	if accepted {
		m.endSuspicion()
	}
	m.mu.Unlock()
	if accepted {
		m.log.Warn("an operator has accepted the suspect state of this node")
		_ = store.Flush() // or a restart would meet the same entry again
		m.saveDamage()
	}
	if len(m.config.Journal.Record().Disputes) > 0 {
		m.config.Journal.update(0, func(r *Record) { r.Disputes, r.Displaced = nil, false })
	}
	m.Wake()
}
