package sameness_test

import (
	"math"
	"slices"
	"strings"
)

// difference is a known deviation from the model, in which a call means the same everywhere and each value comes back as it
// was sent.
type difference struct {
	name, sentence string
	// promised is the page of docs/reference on which a release has promised the difference. Without one it is a fault to fix.
	promised string
	// applies selects the runs that can show the difference.
	applies func(r run) bool
	// Either rule changes how the model runs the call, or rewrite changes its outcome.
	rule    func(*rules)
	rewrite func(r run, o *outcome)
}

// differences are applied in this order.
var differences = []*difference{
	// Operations inside transactions.
	{
		name:     "direct-call-skips-defaults",
		sentence: "A direct call of Apply or Read applies no defaults.",
		promised: "service-code.md",
		applies:  func(r run) bool { return r.way.direct && (r.call.shift == 0 || r.call.note == "") },
		rule:     func(with *rules) { with.skipDefaults = true },
	},
	{
		name:     "direct-call-skips-validate",
		sentence: "A direct call of Apply or Read does not run Validate.",
		promised: "service-code.md",
		applies:  func(r run) bool { return r.way.direct && r.call.note != "" && r.call.note != noteValid },
		rule:     func(with *rules) { with.skipValidate = true },
	},
	{
		name:     "changes-by-validate-are-lost",
		sentence: "Apply does not get what a Validate with a pointer receiver has changed.",
		applies:  func(r run) bool { return r.call.note == noteLoud },
		rule:     func(with *rules) { with.discardValidated = true },
	},
	{
		name:     "savepoint-does-not-contain-a-table-failure",
		sentence: "A conflict in a unique index, or any other failure of a table, passes through Savepoint, unlike Tx.Call and TXN with each.",
		applies:  usesSavepoints,
		rule:     func(with *rules) { with.tableFailureEscapes = true },
	},
	{
		name:     "savepoint-does-not-contain-a-panic",
		sentence: "A panic passes through Savepoint, unlike Tx.Call and TXN with each.",
		applies:  usesSavepoints,
		rule:     func(with *rules) { with.panicEscapes = true },
	},
	{
		name:     "invalid-call-fails-txn-with-each",
		sentence: "A call with invalid arguments fails a whole TXN with each, but only itself in MULTI.",
		applies:  func(r run) bool { return r.way == inTxnEach },
		rule:     func(with *rules) { with.refusalEscapes = true },
	},
	{
		name:     "write-inside-update-commits-on-a-follower",
		sentence: "Do inside the function of Update is refused on the leader and on Local, but commits on a follower.",
		applies:  func(r run) bool { return r.place.name == onFollower && r.way.function },
		rule:     func(with *rules) { with.commitInnerWrites = true },
	},

	// Errors.
	{
		name:     "own-error-is-unchanged",
		sentence: "Update, View, Savepoint and a direct call return an error without a code as it is, so CodeOf says internal instead of failed.",
		promised: "errors.md",
		applies:  func(r run) bool { return r.way == inUpdate || r.way == inView || r.way == inSavepoint },
		rewrite: func(_ run, o *outcome) {
			if o.code == "failed" {
				o.code = "internal"
			}
		},
	},
	{
		name:     "panic-in-a-function-reaches-the-caller",
		sentence: "A panic in the function of Update or View propagates to the caller, except in Update on Local.",
		promised: "service-code.md",
		applies:  func(r run) bool { return r.way.function && (r.place.name != onLocal || r.way == inView) },
		rewrite: func(_ run, o *outcome) {
			if o.failure == panics.want {
				o.failure = failure{code: codePropagated, message: errPlain.Error()}
			}
		},
	},
	{
		name:     "function-sees-the-cause-of-a-misuse",
		sentence: "The error of Update or View says how a table was misused, unlike the error of an operation. UpdateOnce says it only on a follower.",
		applies:  func(r run) bool { return r.way.function && (r.way != inUpdateOnce || r.place.name == onFollower) },
		rewrite: func(_ run, o *outcome) {
			if o.failure == misusesTable.want {
				o.message = "quorate: PrefixFields(key, 1) for table marks, whose key is not a struct: use From, UpTo or Prefix"
			}
		},
	},
	{
		name:     "error-type-stays-on-its-node",
		sentence: "errors.As finds an error type of the service only if the error has not passed between nodes, and never in the results of TXN with each.",
		promised: "errors.md",
		applies: func(r run) bool {
			forwarded := r.place.name == onFollower && (r.way != alone || r.call.operation.writes)
			return r.way == inTxnEach || (forwarded || r.place.name == byClient) && (!r.way.nested || r.way == inCommand || r.way == inUpdateOnce)
		},
		rewrite: func(_ run, o *outcome) { o.as = false },
	},
	{
		name:     "txn-with-each-loses-inner-errors",
		sentence: "In the results of TXN with each, errors.Is finds only an error that was wrapped at the end and under its own code.",
		promised: "errors.md",
		applies:  func(r run) bool { return r.way == inTxnEach },
		rewrite: func(_ run, o *outcome) {
			if o.code == rewraps.want.code {
				o.is = ""
			}
		},
	},

	// Values.
	{
		name:     "nan-is-refused-only-in-json",
		sentence: "NaN as an argument is refused in JSON, but accepted from Go and in the Redis protocol.",
		applies: func(r run) bool {
			ratio, _ := r.call.value.(float64)
			return math.IsNaN(ratio) && r.showsResult() && (r.place.name == byHTTP || r.way == inTxn || r.way == inTxnEach)
		},
		rule: func(with *rules) {
			with.refusal = failure{code: "invalid", message: `field "value" is a string, not a number`}
		},
	},
	{
		name:     "empty-slice-argument-is-nil",
		sentence: "An empty slice in the arguments arrives as nil, unless it is a whole argument of bytes.",
		applies:  func(r run) bool { return !r.way.direct && r.hasKind("tags", "record") },
		rewrite:  replacing(inArguments, `"tags":[]`, `"tags":null`, `"blob":""`, `"blob":null`),
	},
	{
		name:     "nil-bytes-argument-is-empty",
		sentence: "A whole argument of nil bytes arrives empty.",
		applies:  func(r run) bool { return !r.way.direct && r.hasKind("blob") },
		rewrite:  replacing(inArguments, `"blob":null`, `"blob":""`),
	},
	{
		name:     "empty-slice-in-a-row-is-nil",
		sentence: "An empty slice in a row comes back nil.",
		applies:  func(r run) bool { return r.hasRows("tags", "record") },
		rewrite:  replacing(inRows, `"tags":[]`, `"tags":null`, `"blob":""`, `"blob":null`),
	},
	{
		name:     "nil-slice-result-is-empty",
		sentence: "A nil slice in a result comes back empty.",
		applies:  func(r run) bool { return !r.way.direct && r.hasKind("tags", "blob", "record") },
		rewrite:  replacing(inResult, `"tags":null`, `"tags":[]`, `"blob":null`, `"blob":""`),
	},
	{
		name:     "nil-raw-json-result-is-invalid",
		sentence: "A nil json.RawMessage in a result reaches a Go caller empty, which is not JSON.",
		applies:  func(r run) bool { return !r.way.direct && !r.showsResult() && r.hasKind("record") },
		rewrite:  replacing(inResult, `"extra":null`, `"extra":`),
	},
	{
		name:     "nil-map-is-empty",
		sentence: "A map in a row, in a result or nested inside an argument is never nil.",
		promised: "types.md",
		applies:  func(r run) bool { return r.hasKind("labels", "record") || r.hasRows("labels", "record") },
		rewrite: func(r run, o *outcome) {
			replacing(inRows|inResult, `"labels":null`, `"labels":{}`)(r, o)
			if r.hasKind("record") {
				replacing(inArguments, `"labels":null`, `"labels":{}`)(r, o)
			}
		},
	},
	{
		name:     "pointer-to-empty-struct-result-is-nil",
		sentence: "A pointer to a struct without fields is nil in a result, although arguments and rows keep it.",
		applies:  func(r run) bool { return !r.way.direct && r.hasKind("record") },
		rewrite:  replacing(inResult, `"deny":{}`, `"deny":null`),
	},
	{
		name:     "time-loses-its-zone",
		sentence: "A time in an argument, a result or a row is read back in UTC.",
		promised: "types.md",
		applies:  usesRecords,
		rewrite:  replacing(inArguments|inResult|inRows, `"at":"2027-01-01T00:30:00+08:00"`, `"at":"2026-12-31T16:30:00Z"`),
	},
	{
		name:     "date-with-own-json-loses-a-day",
		sentence: "A type that embeds a time is stored without the zone that its MarshalJSON needs.",
		applies:  usesRecords,
		rewrite:  replacing(inArguments|inResult|inRows, `"due":"2027-03-01"`, `"due":"2027-02-28"`),
	},
	{
		name:     "float32-is-shown-widened",
		sentence: "HTTP and the Redis protocol show a float32 with the digits of a float64.",
		applies:  func(r run) bool { return r.showsResult() && r.hasKind("record") },
		rewrite:  replacing(inResult, `"share":0.1,`, `"share":0.10000000149011612,`),
	},
	{
		name:     "tag-options-are-ignored",
		sentence: "The options string and omitempty of a json tag have no effect.",
		applies:  func(r run) bool { return r.showsResult() && r.hasKind("record") },
		rule:     func(with *rules) { with.ignoreTagOptions = true },
	},

	// The Redis protocol.
	{
		name:     "redis-error-has-no-code",
		sentence: "An error in the Redis protocol has a prefix instead of its code and value, and not_found is a nil reply.",
		promised: "errors.md",
		applies:  func(r run) bool { return r.place.name == byRedis },
		rewrite: func(r run, o *outcome) {
			switch {
			case !o.escaped && (r.way != inMulti || o.code == ""):
			case o.code == "not_found":
				o.reply = reply{result: member(r.call.operation.kind.name, "null")}
			case o.code == "panicked":
				o.failure = failure{code: "ERR", message: "internal: " + o.message}
			default:
				o.failure = failure{code: "ERR", message: o.message}
			}
		},
	},
	{
		name:     "own-json-is-text-in-redis",
		sentence: "The Redis protocol shows the JSON of a marshaler as a string.",
		promised: "types.md",
		applies:  func(r run) bool { return r.showsResult() && r.place.name == byRedis && r.hasKind("record") },
		rewrite:  replacing(inResult, `"extra":{"a":1}`, `"extra":"{\"a\":1}"`),
	},
}

// differencesOf returns the differences that apply to a run.
func differencesOf(r run) (applied []*difference) {
	for _, d := range differences {
		if d.applies(r) {
			applied = append(applied, d)
		}
	}
	return applied
}

// advice says what to do about a difference that a run should have shown.
func (d *difference) advice() string {
	if d.promised != "" {
		return d.sentence + " Restore that: docs/reference/" + d.promised + " promises it."
	}
	return d.sentence + " Delete the difference if that is fixed."
}

// hasKind reports whether the argument and the result are of one of the kinds.
func (r run) hasKind(names ...string) bool { return slices.Contains(names, r.call.operation.kind.name) }

// hasRows reports whether a table has rows of one of the kinds.
func (r run) hasRows(names ...string) bool {
	return slices.ContainsFunc(r.place.store.tables, func(t *table) bool { return slices.Contains(names, t.rowName) })
}

func usesSavepoints(r run) bool {
	return r.way == inSavepoint || slices.ContainsFunc(r.call.operation.branches[r.call.branch], func(s step) bool { return s.action == savepoint })
}

func usesRecords(r run) bool { return r.hasKind("record") || r.hasRows("record") }

// The parts of an outcome that hold values.
const (
	inArguments = 1 << iota
	inResult
	inRows
)

// replacing returns a rewrite with pairs of an old and a new text. It spares the arguments and the result of a direct call,
// which are never encoded.
func replacing(parts int, pairs ...string) func(run, *outcome) {
	replacer := strings.NewReplacer(pairs...)
	return func(r run, o *outcome) {
		if parts&inArguments != 0 && !r.way.direct {
			o.arguments = replacer.Replace(o.arguments)
		}
		if parts&inResult != 0 && !r.way.direct {
			o.result = replacer.Replace(o.result)
		}
		if parts&inRows != 0 {
			o.reads, o.rows = replacer.Replace(o.reads), replacer.Replace(o.rows)
		}
	}
}
