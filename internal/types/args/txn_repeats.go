package args

import (
	"bytes"
	"iter"
	"slices"
	"strconv"
)

// A transaction may call one long script thousands of times. In the mode "repeats", which is otherwise "each", a call of Then
// may leave out its first argument. Its number of arguments is then followed by = and the position in Then of an earlier call
// that has this argument.
//
// Example: EVAL text a, and then EVAL text b, is
//
//	repeats 0 2  EVAL 2 text a  EVAL 1=0 b
//
// The decoded calls share the memory of the argument.

const modeRepeats = "repeats"

// RepeatedBytesMax bounds an argument that is repeated, and so the work that a few bytes of a transaction can cause.
const RepeatedBytesMax = 128 << 10

// MarkRepeats makes Encode write equal first arguments only once, for the calls of Then that may share them. It does nothing
// without Each.
func (t *Txn) MarkRepeats(mayShare func(Call) bool) {
	if !t.Each {
		return
	}
	t.Then = slices.Clone(t.Then)
	first := make(map[string]int)
	for i, call := range t.Then {
		if len(call.Args) == 0 || len(call.Args[0]) == 0 || len(call.Args[0]) > RepeatedBytesMax || !mayShare(call) {
			continue
		}
		if earlier, seen := first[string(call.Args[0])]; seen {
			t.Then[i].repeats = earlier + 1
		} else {
			first[string(call.Args[0])] = i
		}
	}
}

// Repeats reports whether the encoded transaction has the first argument of the call only in an earlier call.
func (c Call) Repeats() bool { return c.repeats > 0 && len(c.Args) > 0 }

// HasRepeats reports whether the arguments of a transaction are in the mode "repeats".
func HasRepeats(list [][]byte) bool { return len(list) > 0 && string(list[0]) == modeRepeats }

// WithoutRepeats returns the arguments of a transaction with each repeated argument written out, if they then have at most
// bytesMax bytes. Otherwise it returns list.
func WithoutRepeats(list [][]byte, bytesMax int) [][]byte {
	if !HasRepeats(list) {
		return list
	}
	t, err := DecodeTxn(list)
	if err != nil {
		return list
	}
	for i := range t.Then {
		t.Then[i].repeats = 0
	}
	whole, err := t.Encode()
	size := 0
	for _, arg := range whole {
		size += len(arg)
	}
	if err != nil || size > bytesMax {
		return list
	}
	return whole
}

// FirstArguments yields each call of Then and Else whose first argument is in the encoded transaction, with the position of
// that argument.
func (t Txn) FirstArguments() iter.Seq2[int, Call] {
	const headerArgs, callHeaderArgs = 3, 2
	return func(yield func(int, Call) bool) {
		position := headerArgs
		for _, condition := range t.If {
			position += callHeaderArgs + len(condition.Call.Args) + 1 // the last one is the expectation
		}
		for _, call := range slices.Concat(t.Then, t.Else) {
			position += callHeaderArgs
			if call.Repeats() {
				position--
			} else if len(call.Args) > 0 && !yield(position, call) {
				return
			}
			position += len(call.Args)
		}
	}
}

// appendRepeating is append for a call that Repeats.
func (c Call) appendRepeating(args [][]byte) [][]byte {
	count := strconv.AppendInt(append(decimal(len(c.Args)-1), '='), int64(c.repeats-1), 10)
	return append(append(args, []byte(c.Name), count), c.Args[1:]...)
}

// callOrRepeat decodes a call of Then in the mode "repeats". earlier has the calls before it.
func (d *txnDecoder) callOrRepeat(earlier []Call) Call {
	if len(d.args) < 2 || !bytes.Contains(d.args[1], []byte("=")) {
		return d.call()
	}
	name := d.next()
	count, source, _ := bytes.Cut(d.next(), []byte("="))
	rest := d.take(d.parseCount(count))
	position, err := strconv.ParseUint(string(source), 10, 31)
	isValid := err == nil && int(position) < len(earlier) && len(earlier[position].Args) > 0 && len(earlier[position].Args[0]) <= RepeatedBytesMax
	if !isValid {
		d.err = errorf("", "a call of a transaction cannot repeat the first argument of call %.40q", source)
		return Call{}
	}
	return Call{Name: string(name), Args: slices.Concat(earlier[position].Args[:1], rest), repeats: int(position) + 1}
}
