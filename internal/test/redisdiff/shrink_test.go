//go:build long

package redisdiff

import (
	"errors"
	"slices"
)

// again repeats a sequence on two servers. A trial that took too long is repeated, because it says
// nothing about the sequence.
func again(redis, ours server, r *rules) func(sequence) *difference {
	return func(s sequence) *difference {
		for range 5 {
			if d, err := run(redis, ours, s, r); !errors.Is(err, errVoid) {
				return d
			}
		}
		return nil
	}
}

// trialsMax bounds the trials to shorten a sequence. A bound on time would make the result depend on the machine.
const trialsMax = 300

// shrink removes steps and calls from a sequence while the same command still shows a difference.
func shrink(s sequence, found *difference, try func(sequence) *difference) (sequence, *difference) {
	trials := 0
	keep := func(shorter sequence) bool {
		if trials == trialsMax || len(shorter.steps) == 0 {
			return false
		}
		trials++
		d := try(shorter)
		if d == nil || d.call.name() != found.call.name() {
			return false
		}
		s, found = shorter, d
		return true
	}
	// Calls after the difference are not needed.
	cut := s
	cut.steps = s.steps[:found.step+1]
	keep(cut)
	for size := max(1, len(s.steps)/2); ; size /= 2 {
		for at := len(s.steps) - size; at >= 0; at -= size {
			keep(s.without(at, min(size, len(s.steps)-at)))
			at = min(at, len(s.steps))
		}
		if size <= 1 {
			break
		}
	}
	for i := len(s.steps) - 1; i >= 0; i-- {
		for j := len(s.steps[i].calls) - 1; j >= 0 && i < len(s.steps); j-- {
			keep(s.withoutCall(i, j))
		}
	}
	for i := len(s.steps) - 1; i >= 0; i-- {
		keep(s.without(i, 1))
	}
	return s, found
}

// without returns the sequence without some of its steps.
func (s sequence) without(at, n int) sequence {
	s.steps = slices.Delete(slices.Clone(s.steps), at, at+n)
	return s
}

// withoutCall returns the sequence without one call of a step that has several. A step with calls
// that have no reply is not changed.
func (s sequence) withoutCall(i, j int) sequence {
	if s.steps[i].answers > 0 || len(s.steps[i].calls) == 1 {
		return sequence{}
	}
	s.steps = slices.Clone(s.steps)
	s.steps[i].calls = slices.Delete(slices.Clone(s.steps[i].calls), j, j+1)
	return s
}
