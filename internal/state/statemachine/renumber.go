package statemachine

// Renumber durably moves the state to a later index and revision, and leaves its content as it is. Merge must
// not run meanwhile.
func (m *Machine) Renumber(index, revision uint64) error {
	meta := m.Meta()
	meta.Index, meta.Revision = index, revision
	if err := m.store.SetMeta(meta); err != nil {
		return err
	}
	m.recentWrites.reset(revision)
	m.applied.Advance(index)
	return m.Flush()
}
