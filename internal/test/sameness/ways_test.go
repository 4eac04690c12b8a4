package sameness_test

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/migrate/v010"
)

// way is how a call is run.
type way struct {
	name string
	// marks is true if the transaction adds a mark before the call and another after it.
	marks bool
	// contains is true if the transaction continues after the call has failed.
	contains bool
	// nested is true if Go code in a transaction makes the call, and direct if that code calls Apply or Read.
	nested, direct bool
	// function is true if that code is a function of the caller.
	function bool
}

var (
	alone        = &way{name: "alone"}
	inTxn        = &way{name: "in TXN", marks: true}
	inTxnEach    = &way{name: "in TXN with each", marks: true, contains: true}
	inMulti      = &way{name: "in MULTI", marks: true, contains: true}
	inCommand    = &way{name: "inside another command", marks: true, nested: true, direct: true}
	inSavepoint  = &way{name: "in a savepoint", marks: true, contains: true, nested: true, direct: true}
	inDoIn       = &way{name: "in DoIn or AskIn", marks: true, contains: true, nested: true}
	inTxCall     = &way{name: "in v010.Call", marks: true, contains: true, nested: true}
	inUpdate     = &way{name: "in Update", marks: true, nested: true, direct: true, function: true}
	inUpdateOnce = &way{name: "in UpdateOnce", marks: true, nested: true, direct: true, function: true}
	inUpdateDoIn = &way{name: "in DoIn or AskIn in Update", marks: true, contains: true, nested: true}
	inView       = &way{name: "in View", nested: true, direct: true, function: true}
	// These three run a query through the node from inside a transaction.
	askInCommand = &way{name: "in Ask inside a command", marks: true, contains: true, nested: true}
	askInUpdate  = &way{name: "in Ask inside Update", marks: true, contains: true, nested: true}
	viewInUpdate = &way{name: "in AskIn in View inside Update", marks: true, contains: true, nested: true}
)

// waysOf returns the ways in which a place can run an operation.
func waysOf(p *place, o *operation) []*way {
	ways := []*way{alone, inTxn, inTxnEach, inCommand, inSavepoint, inDoIn, inTxCall}
	if !o.writes {
		ways = append(ways, askInCommand)
	}
	switch {
	case p.name == byRedis:
		return append(ways, inMulti)
	case !p.hasDB():
		return ways
	case o.writes:
		return append(ways, inUpdate, inUpdateDoIn, inUpdateOnce)
	}
	return append(ways, inUpdate, inUpdateDoIn, inView, askInUpdate, viewInUpdate)
}

// run is one call, in one place and one way.
type run struct {
	call  *call
	place *place
	way   *way
}

// showsResult reports whether the result arrives over a wire, and not as a Go value.
func (r run) showsResult() bool { return r.place.wire != nil && !r.way.nested }

// showsError is the same for an error.
func (r run) showsError(escaped bool) bool { return r.place.wire != nil && (escaped || !r.way.nested) }

// perform runs the call.
func (r run) perform(ctx context.Context) outcome {
	p := &probe{run: r}
	current.Store(p)
	var o outcome
	switch r.way {
	case alone:
		o.reply = r.alone(ctx)
	case inTxn, inTxnEach:
		o.reply = r.txn(ctx)
	case inMulti:
		o.reply = r.multi()
	case inCommand, inSavepoint, inDoIn, inTxCall, askInCommand:
		o.reply = p.command(ctx)
	default:
		o.reply = p.function(ctx)
	}
	if o.result != "" {
		o.result = member(r.call.operation.kind.name, o.result)
	}
	o.arguments, o.reads = p.arguments, p.reads
	o.rows, o.marks = r.place.store.collect()
	return o
}

// goReply returns the reply that Go code has received.
func goReply(result any, err error) reply {
	if err != nil {
		return reply{failure: failureOf(err)}
	}
	return reply{result: notation{}.text(result)}
}

// escape notes that an error has failed the whole request.
func escape(r reply) reply {
	r.escaped = r.code != ""
	return r
}

func (r run) alone(ctx context.Context) reply {
	if r.place.wire != nil {
		return escape(r.place.wire.send(r.call.request()))
	}
	return escape(goReply(r.call.operation.kind.do(ctx, r.place.executor, r.call.goValue())))
}

func (r run) txn(ctx context.Context) reply {
	if r.place.wire != nil {
		return r.txnInJSON()
	}
	service := r.place.executor.Service()
	call, err := service.Call(r.call.goValue())
	if call.Name == "" { // otherwise TXN reports the error
		return escape(goReply(nil, err))
	}
	marking := must(service.Call(mark{}))
	txn := args.Txn{Each: r.way.contains}
	for _, c := range []quorate.Call{marking, call, marking} {
		txn.Then = append(txn.Then, bridge.Call(&c).InTxn(c.Name))
	}
	whole, err := service.Call(txn)
	if err != nil {
		return escape(goReply(nil, err))
	}
	answer := r.place.executor.Execute(ctx, []quorate.Call{whole})[0]
	ran, _ := args.TxnResultOf(answer.Value)
	switch {
	case answer.Err != nil:
		return escape(goReply(nil, answer.Err))
	case len(ran.Results) != 3:
		return reply{result: fmt.Sprint(ran)}
	}
	inner := ran.Results[1]
	if inner.Code != "" {
		return goReply(nil, &quorate.Error{Code: quorate.Code(inner.Code), Message: inner.Message, Value: inner.Value})
	}
	return goReply(r.call.operation.kind.decode(inner.Value))
}

func (r run) txnInJSON() reply {
	call := r.call.request()
	body := fmt.Sprintf(`{"then":[{"mark":%[1]s},{%q:%s},{"mark":%[1]s}],"each":%[4]t}`, markRequest.json, strings.ToLower(call.name), call.json, r.way.contains)
	whole := r.place.wire.send(request{"TXN", body, []string{body}})
	var txn struct{ Results []jsonReply }
	if json.Unmarshal([]byte(whole.result), &txn) != nil || len(txn.Results) != 3 {
		return escape(whole)
	}
	return txn.Results[1].reply()
}

func (r run) multi() reply {
	whole := r.place.wire.(redisWire).exchange(request{name: "MULTI"}, markRequest, r.call.request(), markRequest, request{name: "EXEC"})
	if len(whole.List()) != 3 {
		return escape(redisReply(whole))
	}
	return redisReply(whole.List()[1])
}

// command makes the call inside the command outer.
func (p *probe) command(ctx context.Context) reply {
	var whole reply
	if p.place.wire != nil {
		whole = p.place.wire.send(request{name: "OUTER", json: "{}"})
	} else {
		whole = goReply(quorate.Do(ctx, p.place.executor, outer{}))
	}
	if whole.result != "true" {
		return escape(whole)
	}
	return p.inner
}

// function makes the call in a function of Update or View.
func (p *probe) function(ctx context.Context) (r reply) {
	defer func() {
		if value := recover(); value != nil {
			r = escape(reply{failure: failure{code: codePropagated, message: fmt.Sprint(value)}})
		}
	}()
	var err error
	switch db := p.place.db; p.way {
	case inUpdate, inUpdateDoIn, askInUpdate, viewInUpdate:
		err = db.Update(ctx, p.nest)
	case inUpdateOnce:
		p.inner.result, err = quorate.UpdateOnce(ctx, db, quorate.CallID(rand.Text()), func(tx *quorate.Tx) (string, error) {
			err := p.nest(tx)
			return p.inner.result, err
		})
	case inView:
		err = db.View(ctx, func(view *quorate.View) error { return p.callDirectly(nil, view) })
	}
	if err != nil {
		return escape(goReply(nil, err))
	}
	return p.inner
}

// codePropagated stands for a panic that has reached the caller.
const codePropagated = "(a panic in the caller)"

// nest makes the call in a transaction, between two marks.
func (p *probe) nest(tx *quorate.Tx) error {
	marks.Add(tx, outerMarks, 1)
	var err error
	switch p.way {
	case inSavepoint:
		err = tx.Savepoint(func() error { return p.callDirectly(tx, &tx.View) })
	case inDoIn, inUpdateDoIn:
		var result any
		result, err = p.call.operation.kind.doIn(tx, p.call.goValue())
		p.inner = goReply(result, err)
	case inTxCall:
		err = p.callInTx(tx)
	case askInCommand, askInUpdate, viewInUpdate:
		err = p.readThroughNode()
	default:
		err = p.callDirectly(tx, &tx.View)
	}
	if err != nil && !p.way.contains {
		return err
	}
	if err != nil {
		p.inner = goReply(nil, err)
	}
	marks.Add(tx, outerMarks, 1)
	return nil
}

func (p *probe) callDirectly(tx *quorate.Tx, view *quorate.View) error {
	result, err := p.call.operation.kind.direct(tx, view, p.call.goValue())
	p.inner = goReply(result, err)
	return err
}

// readThroughNode runs a query through the node, which must answer from the enclosing transaction.
func (p *probe) readThroughNode() (err error) {
	ctx, db, kind := context.Background(), p.place.db, p.call.operation.kind
	var result any
	if p.way == viewInUpdate {
		err = db.View(ctx, func(view *quorate.View) (err error) {
			result, err = kind.askIn(view, p.call.goValue())
			return err
		})
	} else {
		result, err = kind.do(ctx, db, p.call.goValue())
	}
	p.inner = goReply(result, err)
	return err
}

func (p *probe) callInTx(tx *quorate.Tx) error {
	value, err := v010.Call(tx, p.call.goValue())
	if err == nil {
		p.inner = goReply(p.call.operation.kind.decode(value))
	}
	return err
}

// outer is the command inside which the current call runs.
type outer struct{}

func (outer) Apply(tx *quorate.Tx) (bool, error) { return true, current.Load().nest(tx) }

// marks counts the writes around a call, and the writes of the action innerWrite. They show how much a failure has undone.
var marks = quorate.NewCounters[int64]("marks")

const outerMarks, innerMarks = 0, 1

type mark struct{ Counter int64 }

func (m mark) Apply(tx *quorate.Tx) (int64, error) { return marks.Add(tx, m.Counter, 1), nil }

var markRequest = request{"MARK", `{"counter":0}`, []string{"0"}}
