package integrity

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/storage"
)

const (
	// hintAttemptsMax bounds the comparisons for one hint: about five minutes. The regular comparison comes after that.
	hintAttemptsMax = 36
)

// hint is a slice in which a member may differ. This node serves while it looks.
type hint struct {
	slice
	attempts int
}

// Tolerate is statemachine.Config.Tolerate for a machine whose store is given. The entry is committed, and the leader may
// be the damaged one. So this node merges the rest of it, and serves nothing from its state until that is decided.
func (m *Monitor) Tolerate(store *storage.Store, mismatch statemachine.Mismatch) bool {
	cause, table := fmt.Sprintf("the hash of the entries before entry %d differs from the leader's", mismatch.Index), positionName
	if mismatch.Key != nil {
		table = shorten(storage.TableName(mismatch.Key))
		cause = fmt.Sprintf("entry %d changes a value in table %s that differs from the leader's", mismatch.Index, table)
	}
	damage := m.newDamage(Suspected, cause)
	damage.Table, damage.Keys, damage.Next = table, [][]byte{mismatch.Key}, "the node compares its contents with the other members"
	m.mu.Lock()
	store.Suspect(errors.New(cause))
	if m.known.suspicion != nil {
		damage = *m.known.suspicion
	}
	damage = damage.withMismatch(mismatch)
	m.known.suspicion, m.known.suspect = &damage, store
	m.known.mismatches++
	m.mu.Unlock()
	if m.isStarted() {
		m.saveDamage() // before the state can be flushed without the write
	}
	m.Wake()
	return true
}

// withMismatch returns a suspicion that also covers a mismatch.
func (d Damage) withMismatch(mismatch statemachine.Mismatch) Damage {
	d.Index = max(d.Index, mismatch.Index)
	if len(d.Keys) > 0 && !hasKey(d.Keys, mismatch.Key) {
		d.Keys = append(slices.Clip(d.Keys), mismatch.Key)
	}
	if len(d.Keys) > keysMax || len(mismatch.Key) >= KeyBytesMax {
		d.Keys = nil
	}
	return d
}

// Overwritten is statemachine.Config.Overwritten. A suspicion ends when all rows that did not fit were written whole. The
// write may stem from the wrong value, so a repair remains on record.
func (m *Monitor) Overwritten(key []byte, index uint64) {
	m.mu.Lock()
	before := m.known.suspicion
	if before == nil || m.known.state != nil || index <= before.Index || !hasKey(before.Keys, key) {
		m.mu.Unlock()
		return
	}
	after := *before
	after.Keys = slices.DeleteFunc(slices.Clone(before.Keys), func(k []byte) bool { return bytes.Equal(k, key) })
	m.known.suspicion = &after
	if len(after.Keys) == 0 {
		m.endSuspicion()
	}
	m.mu.Unlock()
	if len(after.Keys) == 0 {
		m.noteRepair(Repair{Damage: after, Method: Rewritten})
		if m.isStarted() {
			m.saveDamage() // the status reads it, and a comparison may keep watchDamage busy
		}
	}
	m.Wake()
}

// endSuspicion makes a suspect state sound. The caller holds mu.
func (m *Monitor) endSuspicion() {
	m.known.suspicion = nil
	m.known.suspect.Suspect(nil)
}

// Doubt makes this node compare a key, which begins with its space, with the other members. It returns immediately.
func (m *Monitor) Doubt(key []byte) { m.addHint(hint{slice: slice{From: key, Bytes: 1}}) }

// addHint adds a hint, unless one waits for its first comparison.
func (m *Monitor) addHint(h hint) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.known.hint == nil || m.known.hint.attempts > 0 {
		m.known.hint = &h
	}
	m.Wake()
}

// followHint compares the slice of the hint, and reports whether that has ended the hint.
func (m *Monitor) followHint(known knownDamage) bool {
	current := &hint{known.hint.slice, known.hint.attempts + 1}
	m.replaceHint(known.hint, current)
	result := m.examine(known.store, &series{monitor: m}, current.slice)
	ended := known.store.Unusable() != nil || result.settled && !slices.Contains(result.odd, m.parts.Self) || current.attempts == hintAttemptsMax
	if ended {
		m.replaceHint(current, nil)
	}
	return ended
}

// replaceHint replaces a hint, unless a newer one has.
func (m *Monitor) replaceHint(old, next *hint) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.known.hint == old {
		m.known.hint = next
	}
}

// examine compares a slice, and condemns the store if a majority has other contents. During a dispute it does not, since the
// store may have the last right copy of another row.
func (m *Monitor) examine(store *storage.Store, in *series, s slice) sliceResult {
	result := in.compare(m.ctx, digestRequest{Slice: s})
	if store != m.parts.Machine.Store() {
		return sliceResult{}
	}
	if result.isContested() {
		m.dispute(m.ctx, result, s.Bytes, nil)
	}
	if slices.Contains(result.odd, m.parts.Self) && len(m.config.Journal.Record().Disputes) == 0 {
		damage := m.newDamage(Contents, fmt.Sprintf("the contents of this node differ from those of %s in table %s, at entry %d",
			m.names(result.agreeing), result.table, result.index))
		damage.Table = result.table
		m.condemn(store, damage)
	}
	return result
}

// condemn makes a store with wrong contents unusable.
func (m *Monitor) condemn(store *storage.Store, damage Damage) {
	_ = store.Flush() // for the folder that keeps it
	m.noteStateDamage(damage)
	store.Condemn(contentsError(damage.Cause))
}

// resolveSuspicion compares the values that did not fit, and reports whether that has decided anything.
func (m *Monitor) resolveSuspicion(known knownDamage) bool {
	if slices.Equal(votersOf(m.parts.Group.Members()), []transport.NodeID{m.parts.Self}) {
		m.setNext(Suspected, "no other voter can confirm the contents: write the right rows with `quorate rows put TABLE KEY ROW`, "+
			"or accept them with `quorate verify --choose NAME`, or restore a backup into an empty data directory")
		return false
	}
	agrees := m.agreesWithMajority(known)
	if known.store.Unusable() != nil {
		return true
	}
	if !agrees {
		m.setNext(Suspected, "no independent majority has decided, so nothing is replaced: "+disputeAdvice)
		return false
	}
	m.mu.Lock()
	cleared := m.known.mismatches == known.mismatches
	if cleared {
		m.endSuspicion()
	}
	m.mu.Unlock()
	if cleared {
		m.log.Warn("a log entry did not fit the state, but this node has the contents of the majority", "reason", known.suspicion.Cause)
		m.saveDamage()
	}
	return cleared
}

// agreesWithMajority reports whether a majority has the contents of this node wherever it is suspect.
func (m *Monitor) agreesWithMajority(known knownDamage) bool {
	if len(known.suspicion.Keys) == 0 {
		c, err := m.compareThoroughly() // it leaves a hint if this node differs
		return err == nil && slices.Contains(c.Agreeing, m.parts.Self)
	}
	keys := &series{monitor: m}
	for _, key := range known.suspicion.Keys {
		result := m.examine(known.store, keys, slice{From: key, Bytes: 1})
		if !slices.Contains(result.agreeing, m.parts.Self) {
			return false
		}
		if !result.settled { // then another member is damaged, and may not know it
			m.Doubt(key)
		}
	}
	return true
}
