package core

import "bytes"

// The inputs of a command are the rows that its code has seen, as opposed to those that the library reads for it. Only a write
// that may stem from an input is allowed to depend on what a member has stored.

// PatchingState is a State that logs a large value as a change of a value that it has read.
type PatchingState interface {
	// LogWhole prevents that for a key that was just written.
	LogWhole(key []byte)
}

// LogWhole calls PatchingState.LogWhole if a state has it.
func LogWhole(state State, key []byte) {
	if patching, ok := state.(PatchingState); ok {
		patching.LogWhole(key)
	}
}

// CheckedState is the State of a follower, whose inputs the leader compares with its own rows.
type CheckedState interface {
	// NoteInput takes a key whose value, or absence, the command has seen, and the size of that value.
	NoteInput(key []byte, valueBytes int)
}

// PatchedBytesMin is the minimum size of a value that is logged as a patch.
const PatchedBytesMin = 1 << 10

// largeInputs has large values that a command has seen, by key, and their size.
type largeInputs struct {
	values map[string][]byte
	bytes  int
}

// noteInput notes that the code of a command sees the value of a key; nil if there is none.
func (h *Handle) noteInput(key, value []byte) {
	if h.ignoresInputs {
		return
	}
	if h.at.Optimistic {
		if checked, ok := h.state.(CheckedState); ok {
			checked.NoteInput(key, len(value))
		}
	}
	if h.writable == nil || len(value) < PatchedBytesMin {
		return
	}
	if h.large == nil || h.large.bytes+len(value) > TxBytesMax {
		h.large = &largeInputs{values: make(map[string][]byte)}
	}
	h.large.values[string(key)] = value
	h.large.bytes += len(value)
}

// decodeInput is decode for a row that the code of a command sees.
func (t *Table) decodeInput(view *Handle, rowKey, stored []byte) *Slot {
	view.noteInput(rowKey, stored)
	return t.decode(view, rowKey, stored)
}

// ForgetInputs declares that the next writes do not stem from the rows that the command has read so far.
func (h *Handle) ForgetInputs() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.large = nil
}

// copySourcesMax is the maximum number of inputs that a written value is compared with.
const copySourcesMax = 64

// noteOutput is called after a write. A large value is logged whole unless it edits or copies an input.
func (h *Handle) noteOutput(key, value []byte) {
	if len(value) >= PatchedBytesMin && (h.large == nil || !h.large.mayBeSourceOf(key, value)) {
		LogWhole(h.writable, key)
	}
}

func (l *largeInputs) mayBeSourceOf(key, value []byte) bool {
	if l.values[string(key)] != nil {
		return true
	}
	if len(l.values) <= copySourcesMax {
		for _, input := range l.values {
			if bytes.HasSuffix(input, value[len(value)/2:]) {
				return true
			}
		}
	}
	return false
}
