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
	// suspectKeysMax bounds Damage.Keys.
	suspectKeysMax = 8
	// hintAttemptsMax bounds the comparisons for one hint: about five minutes. The regular comparison comes after that.
	hintAttemptsMax = 36
)

// hint is a slice in which a member may differ. This node serves while it looks.
type hint struct {
	slice
	attempts int
}

// Tolerate is statemachine.Config.Tolerate for a machine whose store is given. The entry is committed, and the leader may
// be the damaged one. So this node merges it, and serves nothing from its state until a comparison has decided.
func (m *Monitor) Tolerate(store *storage.Store, mismatch statemachine.Mismatch) bool {
	cause, table := fmt.Sprintf("the hash of the entries before entry %d differs from the leader's", mismatch.Index), positionName
	if mismatch.Key != nil {
		table = shorten(storage.TableName(mismatch.Key))
		cause = fmt.Sprintf("entry %d changes a value in table %s that differs from the leader's", mismatch.Index, table)
	}
	damage := m.newDamage(Suspected, cause)
	damage.Table, damage.Keys, damage.Next = table, [][]byte{mismatch.Key}, "the node compares its contents with the other members"
	m.mu.Lock()
	defer m.mu.Unlock()
	store.Suspect(errors.New(cause))
	if m.known.suspicion != nil {
		damage = m.known.suspicion.withKey(mismatch.Key)
	}
	m.known.suspicion = &damage
	m.known.mismatches++
	m.Wake()
	return true
}

// withKey returns a suspicion that also covers a key.
func (d Damage) withKey(key []byte) Damage {
	switch {
	case len(d.Keys) == 0 || slices.ContainsFunc(d.Keys, func(known []byte) bool { return bytes.Equal(known, key) }):
	case len(d.Keys) == suspectKeysMax:
		d.Keys = nil
	default:
		d.Keys = append(slices.Clip(d.Keys), key)
	}
	return d
}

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
	ended := slices.Contains(result.odd, m.parts.Self) || result.settled || current.attempts == hintAttemptsMax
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

// examine compares a slice, and condemns the store if a majority has other contents.
func (m *Monitor) examine(store *storage.Store, in *series, s slice) sliceResult {
	result := in.compare(m.ctx, digestRequest{Slice: s})
	if store != m.parts.Machine.Store() {
		return sliceResult{}
	}
	if result.isContested() && !m.config.Journal.Record().Contested {
		m.config.Journal.update(0, func(r *Record) { r.Contested = true })
	}
	if slices.Contains(result.odd, m.parts.Self) {
		damage := m.newDamage(Contents, fmt.Sprintf("the contents of this node differ from those of %s in table %s, at entry %d",
			m.names(result.agreeing), result.table, result.index))
		damage.Table = result.table
		store.Condemn(contentsError(damage.Cause))
		m.noteStateDamage(damage)
	}
	return result
}

// resolveSuspicion compares the values that did not fit, and reports whether that has decided anything.
func (m *Monitor) resolveSuspicion(known knownDamage) bool {
	m.saveDamage()
	if slices.Equal(votersOf(m.parts.Group.Members()), []transport.NodeID{m.parts.Self}) {
		m.setNext(Suspected, "no other voter can confirm the contents: restore a backup into an empty data directory; "+
			"or correct the table, stop the node, and rename integrity.json")
		return false
	}
	agrees := m.agreesWithMajority(known)
	if known.store.Unusable() != nil {
		return true
	}
	if !agrees && !m.winsStandoff() {
		m.setNext(Suspected, "no majority of the voters has answered with equal contents, so nothing is replaced: start the members that are down; "+
			"if all run, compare the table on each node")
		return false
	}
	m.mu.Lock()
	cleared := m.known.mismatches == known.mismatches
	if cleared {
		m.known.suspicion = nil
		known.store.Suspect(nil)
	}
	m.mu.Unlock()
	switch {
	case !cleared:
		return false
	case agrees:
		m.log.Warn("a log entry did not fit the state, but this node has the contents of the majority", "reason", known.suspicion.Cause)
	default:
		m.log.Warn("a log entry did not fit the state, but all other voters are suspect too, are damaged or need a snapshot, so this copy counts", "reason", known.suspicion.Cause)
	}
	m.saveDamage()
	return true
}

// agreesWithMajority reports whether a majority has the contents of this node wherever it is suspect.
func (m *Monitor) agreesWithMajority(known knownDamage) bool {
	if len(known.suspicion.Keys) == 0 {
		c, err := m.compareThoroughly() // it leaves a hint if this node differs
		return err == nil && slices.Contains(c.Agreeing, m.parts.Self)
	}
	keys := &series{monitor: m}
	for _, key := range known.suspicion.Keys {
		record := slice{From: key, Bytes: 1}
		result := m.examine(known.store, keys, record)
		if !slices.Contains(result.agreeing, m.parts.Self) {
			return false
		}
		if !result.settled { // then another member is damaged, and may not know it
			m.addHint(hint{slice: record})
		}
	}
	return true
}
