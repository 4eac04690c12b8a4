package quorate

import (
	"iter"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/types/args"
)

// Legacy(v0.1.0): this file has the names of that release that later releases replaced. They stay, so that its programs
// compile. So do the deprecated fields of Call, Reply and Error.

// The original names of the codes.
//
// Deprecated: Use the names that begin with Code. TooOld is CodeTooStale.
const (
	Invalid          Code = CodeInvalid
	TooLarge         Code = CodeTooLarge
	UnknownOperation Code = CodeUnknownOperation
	NotFound         Code = CodeNotFound
	Conflict         Code = CodeConflict
	WrongType        Code = CodeWrongType
	Overflow         Code = CodeOverflow
	IDReused         Code = CodeIDReused
	Unavailable      Code = CodeUnavailable
	Overloaded       Code = CodeOverloaded
	TooOld           Code = CodeTooStale
	Failed           Code = CodeFailed
	Panicked         Code = CodePanicked
	Internal         Code = CodeInternal
)

// ValueBytesMax bounds the value of a raw key.
//
// Deprecated: Use RowBytesMax.
const ValueBytesMax = RowBytesMax

// ArgsMax bounds the number of arguments of a call, and of the elements inside one argument.
//
// Deprecated: Stay below ArgsBytesMax, and handle CodeTooLarge.
const ArgsMax = 64 << 10

// Checker is the predecessor of Validator. Check is called in place of Validate, unless the
// operation or a type that it embeds has a method Validate.
//
// Deprecated: Implement Validator.
type Checker interface {
	Check() error
}

// Doc returns text unchanged, for use as the description in Write or Read.
//
// Deprecated: Pass the text itself.
func Doc(text string) string { return text }

// Outcome reports whether a call that failed may have taken effect.
//
// Deprecated: Use OutcomeUnknown.
type Outcome uint8

// The outcomes of a call that failed.
//
// Deprecated: Use OutcomeUnknown.
const (
	NotApplied Outcome = iota // the call did not take effect and never will
	Unknown                   // the call may have taken effect, or may still do so
)

// String returns not_applied or unknown.
func (o Outcome) String() string {
	if o == NotApplied {
		return "not_applied"
	}
	return "unknown"
}

// Below limits a range to keys less than key.
//
// Deprecated: Use Before.
func Below[K any](key K) Bound[K] { return Before(key) }

// Leading limits a range to keys whose leading fields match key.
//
// Deprecated: Use PrefixFields.
func Leading[K any](key K, fields int) Bound[K] { return PrefixFields(key, fields) }

// PutUntil stores a row that is deleted when View.Now reaches end. The zero time counts as a time
// in the past.
//
// Deprecated: Use PutWithExpiry, for which the zero time means never.
func (t Table[K, V]) PutUntil(tx *Tx, key K, row V, end time.Time) {
	t.impl.Write(tx.handle(), withRow(t.impl, key, row), core.Put, nonzero(end))
}

// Value returns a counter, 0 if it does not exist.
//
// Deprecated: Use Get.
func (c Counters[K]) Value(from Reader, key K) int64 {
	n, _ := c.Get(from, key)
	return n
}

// Clock returns the clock of the cluster.
//
// Deprecated: Use Now.
func (v *View) Clock() time.Time { return v.Now() }

// Index returns the revision.
//
// Deprecated: Use Revision.
func (v *View) Index() uint64 { return v.handle().Index() }

// Get returns the value of a raw key, which must not be modified, and whether it exists.
//
// Raw keys are separate from all tables. A user needs rights for all keys (~*) to use them.
//
// Deprecated: Use a Table.
func (v *View) Get(key []byte) (value []byte, found bool) { return v.handle().GetRaw(key) }

// End returns when a raw key expires, and false if it never does or does not exist.
//
// Deprecated: Use Table.Expiry.
func (v *View) End(key []byte) (end time.Time, ends bool) {
	end = v.handle().RawExpiry(key)
	return end, !end.IsZero()
}

// Scan yields the raw keys from start up to, but not including, end, and their values. The keys and
// values must not be modified. A nil end means no upper bound. The loop does not visit keys that it
// has added.
//
// Deprecated: Use Table.Range.
func (v *View) Scan(start, end []byte) iter.Seq2[[]byte, []byte] {
	return typedRows[[]byte, []byte](v.handle().ScanRaw(start, end))
}

// Set stores a value under a raw key of 1 to KeyBytesMax bytes, without an expiry. It retains
// the value slice.
//
// Deprecated: Use Table.Put.
func (t *Tx) Set(key, value []byte) { t.handle().SetRaw(key, value, time.Time{}) }

// Replace is like Set, but keeps the expiry of the key.
//
// Deprecated: Use Table.Replace.
func (t *Tx) Replace(key, value []byte) { t.handle().ReplaceRaw(key, value) }

// SetUntil is like Set, with an expiry. It deletes the key if end is in the past or is the zero time.
//
// Deprecated: Use Table.PutWithExpiry.
func (t *Tx) SetUntil(key, value []byte, end time.Time) { t.handle().SetRaw(key, value, nonzero(end)) }

// SetEnd changes when a raw key expires; the zero time means never. It reports whether the key
// exists.
//
// Deprecated: Use Table.PutWithExpiry.
func (t *Tx) SetEnd(key []byte, end time.Time) bool { return t.handle().SetRawExpiry(key, end) }

// Delete deletes a raw key if it exists.
//
// Deprecated: Use Table.Delete.
func (t *Tx) Delete(key []byte) { t.handle().DeleteRaw(key) }

// Rand returns random numbers, which differ for each command.
//
// Deprecated: Use math/rand/v2 or crypto/rand: only the leader runs a command.
func (t *Tx) Rand() *rand.Rand { return t.handle().Rand() }

// Call runs an operation of the same service as a part of this command. If the operation fails,
// its writes are undone, and the command can continue. Calls nest at most four deep.
//
// Deprecated: Use DoIn or AskIn.
func (t *Tx) Call(call Call) (Value, error) { return t.handle().CallNested(call.Name, *call.core()) }

// NewCall returns the call of a command or query. An Executor finds the operation by its type. If
// the call is part of a Txn, the operation's name must be the name of its type in upper case.
//
// Deprecated: Use Service.Call.
func NewCall(operation any) (Call, error) {
	value, err := core.StructValue(operation)
	if err != nil {
		return Call{}, err
	}
	decoded := value.Interface()
	var list [][]byte
	if txn, ok := decoded.(Txn); ok {
		list, err = txn.resolve(nil).Encode()
		decoded = txn.calls()
	} else {
		list, err = args.FromStructWithZeros(value)
	}
	if err != nil {
		return Call{}, core.ArgsError(err)
	}
	op := core.Unresolved(value.Type(), decoded)
	call := Call{Name: op.Name()}
	call.core().Op, call.core().Raw.Args = op, list
	return call, nil
}

// Txn is a command that runs calls of a service as one transaction: Then if all conditions hold,
// otherwise Else. The first call that fails undoes the others, and its error is the error of the
// transaction.
//
// Deprecated: Use DB.Update, a Command, or Txn of package kv.
type Txn struct {
	If   []Condition
	Then []Call
	Else []Call
	Each bool // a call that fails is undone alone, and its error is in the results
}

// Condition is a query of a Txn and its expected answer.
//
// Deprecated: See Txn.
type Condition struct {
	Call   Call
	Equals Value // the expected result
	Fails  Code  // if not empty, the code of the expected error
}

// TxnResult is the result of a Txn.
//
// Deprecated: See Txn.
type TxnResult struct {
	Held    bool       // all conditions held, so Then ran
	Results []TxnReply // of the calls that ran, in their order
}

// TxnReply is the answer to one call of a Txn.
//
// Deprecated: See Txn.
type TxnReply struct {
	Value Value
	Err   *Error // set only with Txn.Each
}

// Apply implements Command.
func (t Txn) Apply(tx *Tx) (TxnResult, error) {
	result, err := tx.handle().RunNestedTxn(t.resolve(tx.handle().Service()))
	if err != nil {
		return TxnResult{}, err
	}
	return newTxnResult(result), nil
}

// FromValue sets the result from the value that the operation TXN returns.
func (r *TxnResult) FromValue(v Value) error {
	result, err := args.TxnResultOf(v)
	*r = newTxnResult(result)
	return err
}

// nonzero returns end, or another time that has passed in place of the zero time.
func nonzero(end time.Time) time.Time {
	if end.IsZero() {
		return end.Add(1)
	}
	return end
}

// txnCall returns the call of a Txn.
func (s *Service) txnCall(t Txn, options []Option) (Call, error) {
	list, err := t.resolve(s.core()).Encode()
	if err != nil {
		return Call{}, core.ArgsError(err)
	}
	call, err := s.newCall(s.core().Qualified(args.TxnName), list, options)
	if err == nil && call.core().Raw.Refusal == nil {
		return call, nil
	}
	parts := slices.Concat(t.Then, t.Else)
	for _, c := range t.If {
		parts = append(parts, c.Call)
	}
	if i := slices.IndexFunc(parts, func(c Call) bool { return c.core().Raw.Guessed }); i >= 0 {
		call.core().Raw.Guessed = true
		return refuse(call, parts[i].core().Raw.Refusal)
	}
	return call, err
}

// resolve returns the transaction with the names that its operations have in a service, which may be nil.
func (t Txn) resolve(s *core.Service) args.Txn {
	nested := func(call Call) args.Call { return s.Nested(call.Name, *call.core()) }
	txn := args.Txn{Each: t.Each}
	for _, c := range t.If {
		txn.If = append(txn.If, args.Condition{Call: nested(c.Call), Equals: c.Equals, Fails: string(c.Fails)})
	}
	for _, call := range t.Then {
		txn.Then = append(txn.Then, nested(call))
	}
	for _, call := range t.Else {
		txn.Else = append(txn.Else, nested(call))
	}
	return txn
}

// calls returns all calls of the transaction.
func (t Txn) calls() (all []Call) {
	for _, c := range t.If {
		all = append(all, c.Call)
	}
	return slices.Concat(all, t.Then, t.Else)
}

func newTxnResult(from args.TxnResult) TxnResult {
	r := TxnResult{Held: from.Held, Results: make([]TxnReply, len(from.Results))}
	for i, reply := range from.Results {
		if reply.Code == "" {
			r.Results[i].Value = reply.Value
		} else {
			r.Results[i].Err = &Error{Code: Code(reply.Code), Message: reply.Message, Value: reply.Value}
		}
	}
	return r
}

// value returns the result as the operation TXN does.
func (r *TxnResult) value() Value {
	result := args.TxnResult{Held: r.Held, Results: make([]args.TxnReply, len(r.Results))}
	for i, reply := range r.Results {
		if reply.Err == nil {
			result.Results[i].Value = reply.Value
		} else {
			result.Results[i] = core.FailedReply(reply.Err)
		}
	}
	return result.Value()
}
