package client_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/callargs"
)

// Releases of a bank. Each call answers with what it has understood.
type (
	transfer struct{ From, To string }
	swapped  struct{ To, From string }
	renamed  struct{ Payer, Payee string }
	appended struct {
		From, To string
		Memo     *string
	}
	inserted struct{ From, Memo, To string }
	// shortened lacks the first field of the result.
	shortened transfer
	// shuffled has renamed it and moved it to the end.
	shuffled transfer

	quote        transfer
	swappedQuote swapped

	receipt         struct{ Route, Rest string }
	renamedReceipt  struct{ Way, Rest string }
	shortReceipt    struct{ Rest string }
	shuffledReceipt struct{ Rest, Way string }
)

var transfers = quorate.NewCounters[string]("transfers")

func pay(tx *quorate.Tx, from, to string) (receipt, error) {
	return receipt{Route: from + ">" + to, Rest: fmt.Sprint(transfers.Add(tx, "", 1))}, nil
}

func (c transfer) Apply(tx *quorate.Tx) (receipt, error) { return pay(tx, c.From, c.To) }
func (c swapped) Apply(tx *quorate.Tx) (receipt, error)  { return pay(tx, c.From, c.To) }
func (c appended) Apply(tx *quorate.Tx) (receipt, error) { return pay(tx, c.From, c.To) }
func (c inserted) Apply(tx *quorate.Tx) (receipt, error) { return pay(tx, c.From, c.To) }

func (c renamed) Apply(tx *quorate.Tx) (renamedReceipt, error) {
	r, err := pay(tx, c.Payer, c.Payee)
	return renamedReceipt{r.Route, r.Rest}, err
}

func (c shortened) Apply(tx *quorate.Tx) (shortReceipt, error) {
	r, err := pay(tx, c.From, c.To)
	return shortReceipt{r.Rest}, err
}

func (c shuffled) Apply(tx *quorate.Tx) (shuffledReceipt, error) {
	r, err := pay(tx, c.From, c.To)
	return shuffledReceipt{r.Rest, r.Route}, err
}

func (q quote) Read(*quorate.View) (string, error)        { return q.From + ">" + q.To, nil }
func (q swappedQuote) Read(*quorate.View) (string, error) { return q.From + ">" + q.To, nil }

var (
	firstBank     = quorate.Define("bank", transfers, quorate.Write[transfer]("TRANSFER", ""), quorate.Read[quote]("QUOTE", ""))
	swappedBank   = quorate.Define("bank", transfers, quorate.Write[swapped]("TRANSFER", ""), quorate.Read[swappedQuote]("QUOTE", ""))
	renamedBank   = quorate.Define("bank", transfers, quorate.Write[renamed]("TRANSFER", ""))
	appendedBank  = quorate.Define("bank", transfers, quorate.Write[appended]("TRANSFER", ""))
	insertedBank  = quorate.Define("bank", transfers, quorate.Write[inserted]("TRANSFER", ""))
	shortenedBank = quorate.Define("bank", transfers, quorate.Write[shortened]("TRANSFER", ""))
	shuffledBank  = quorate.Define("bank", transfers, quorate.Write[shuffled]("TRANSFER", ""))
)

// annToBob transfers from ann to bob, in the release of an executor, and returns the route in the receipt.
func annToBob(ctx context.Context, on quorate.Executor, options ...quorate.Option) (string, error) {
	var command quorate.Command[receipt]
	switch on.Service() {
	case renamedBank:
		r, err := quorate.Do(ctx, on, renamed{Payer: "ann", Payee: "bob"}, options...)
		return r.Way, err
	case swappedBank:
		command = swapped{From: "ann", To: "bob"}
	case appendedBank:
		command = appended{From: "ann", To: "bob"}
	case insertedBank:
		command = inserted{From: "ann", Memo: "rent", To: "bob"}
	default:
		command = transfer{From: "ann", To: "bob"}
	}
	r, err := quorate.Do(ctx, on, command, options...)
	return r.Route, err
}

func mustTransfer(t *testing.T, on quorate.Executor, options ...quorate.Option) {
	t.Helper()
	if route, err := annToBob(t.Context(), on, options...); route != "ann>bob" || err != nil {
		t.Errorf("the transfer is %q, %v; want ann>bob", route, err)
	}
}

func mustRefuseTransfer(t *testing.T, on quorate.Executor, field string) {
	t.Helper()
	route, err := annToBob(t.Context(), on)
	mustBeRefused(t, route, err, "operation TRANSFER", field, "a new name")
}

func mustBeRefused(t *testing.T, result any, err error, words ...string) {
	t.Helper()
	if quorate.CodeOf(err) != quorate.CodeInvalid || quorate.OutcomeUnknown(err) {
		t.Errorf("the call was not refused: %v, %v", result, err)
		return
	}
	for _, word := range words {
		if !strings.Contains(err.Error(), word) {
			t.Errorf("the error lacks %q: %v", word, err)
		}
	}
}

// mustCount checks how many transfers were applied.
func (r *releases) mustCount(i int, want int64) {
	r.t.Helper()
	var got int64
	err := r.nodes[i].View(r.t.Context(), func(view *quorate.View) error {
		got, _ = transfers.Get(view, "")
		return nil
	})
	if got != want || err != nil {
		r.t.Errorf("%d transfers were applied, %v; want %d", got, err, want)
	}
}

// foreign executes the calls of one service on the executor of another.
type foreign struct {
	quorate.Executor
	service *quorate.Service
}

func (f foreign) Service() *quorate.Service { return f.service }

func TestShapes_Client_AgainstOneNode(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startReleases(t, firstBank)
		first, second := r.client(firstBank, 0), r.client(swappedBank, 0)
		mustTransfer(t, first, quorate.Once("before"))
		mustTransfer(t, r.client(renamedBank, 0))
		mustTransfer(t, r.client(appendedBank, 0))
		mustRefuseTransfer(t, second, "field From")
		mustRefuseTransfer(t, r.client(insertedBank, 0), "field To")
		mustRefuseTransfer(t, foreign{r.nodes[0], swappedBank}, "field From")
		mustRefuseTransfer(t, foreign{first, swappedBank}, "field From")
		route, err := quorate.Ask(t.Context(), second, swappedQuote{From: "ann", To: "bob"})
		mustBeRefused(t, route, err, "operation QUOTE")

		inner, err := swappedBank.Call(swapped{From: "ann", To: "bob"})
		if err != nil {
			t.Fatal(err)
		}
		var txn callargs.Txn
		txn.Else = append(txn.Else, callargs.InTxn(inner))
		call, err := callargs.TxnCall(txn)
		if err != nil {
			t.Fatal(err)
		}
		reply := second.Execute(t.Context(), []quorate.Call{call})[0]
		mustBeRefused(t, reply.Value, reply.Err, "operation TRANSFER")
		r.mustCount(0, 3)

		// The same clients connect again, and the verdicts are reversed.
		r.restart(0, swappedBank)
		mustRefuseTransfer(t, first, "field To")
		mustTransfer(t, second)
		mustTransfer(t, first, quorate.Once("before"))
		r.mustCount(0, 4)

		r.restart(0, shuffledBank)
		mustRefuseTransfer(t, first, "in its result, field Route")

		// To this node, the client's release has inserted a field.
		r.restart(0, shortenedBank)
		if got, err := quorate.Do(t.Context(), first, transfer{}); got != (receipt{Rest: "5"}) || err != nil {
			t.Errorf("the receipt is %+v, %v; want only the rest 5", got, err)
		}
	})
}

func TestShapes_ClientThatTellsNone_HasTheRecordedOnes(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startReleases(t, firstBank)
		borrowing := r.borrowingClient(firstBank, 0)
		mustTransfer(t, borrowing, quorate.Once("before"))
		r.restart(0, appendedBank)
		mustTransfer(t, borrowing)
		r.restart(0, insertedBank)
		mustRefuseTransfer(t, borrowing, "field Memo")
		r.restart(0, swappedBank)
		mustRefuseTransfer(t, borrowing, "field To")
		route, err := quorate.Ask(t.Context(), borrowing, quote{From: "ann", To: "bob"})
		mustBeRefused(t, route, err, "operation QUOTE")
		mustTransfer(t, borrowing, quorate.Once("before"))
		r.mustCount(0, 2)
	})
}

func TestShapes_Follower_AgainstTheLeader(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startReleases(t, firstBank, swappedBank, renamedBank)
		mustTransfer(t, r.nodes[0], quorate.Once("before"))
		mustRefuseTransfer(t, r.nodes[1], "field From")
		mustRefuseTransfer(t, r.client(swappedBank, 1), "field From")
		mustTransfer(t, r.nodes[2])
		// Its client and its leader are both compatible with the third node, and not with each other.
		mustRefuseTransfer(t, r.client(swappedBank, 2), "field From")
		mustTransfer(t, r.client(appendedBank, 2))
		r.mustCount(0, 3)

		r.lead(1)
		mustRefuseTransfer(t, r.nodes[0], "field To")
		mustTransfer(t, r.nodes[0], quorate.Once("before"))
		mustTransfer(t, r.client(swappedBank, 2))
		mustRefuseTransfer(t, r.borrowingClient(firstBank, 2), "field To")
		r.mustCount(1, 4)

		// A call by name accepts the result of any leader.
		r.restart(2, shuffledBank)
		r.lead(2)
		mustRefuseTransfer(t, r.nodes[0], "field Route")
		byName := bridge.Wire{Name: "TRANSFER", Args: [][]byte{[]byte("ann"), []byte("bob")}}.Call()
		if reply := r.nodes[0].Execute(t.Context(), []quorate.Call{byName})[0]; reply.Err != nil {
			t.Errorf("a call by name: %v", reply.Err)
		}
		r.mustCount(2, 5)
	})
}

type (
	account        struct{ Balance, Limit int64 }
	swappedAccount struct{ Limit, Balance int64 }
)

func TestShapes_Watch(t *testing.T) {
	accounts := quorate.NewTable[string, account]("accounts")
	swappedAccounts := quorate.NewTable[string, swappedAccount]("accounts")
	ledger := quorate.NewTable[string, account]("ledger")
	migrated := quorate.Migrate(quorate.NewTable[string, account]("accounts"), func(_ string, old account) swappedAccount {
		return swappedAccount{Balance: old.Balance, Limit: old.Limit}
	})
	first := quorate.Define("bank", quorate.Watch(accounts, "ACCOUNTS", ""))
	wrong := quorate.Define("bank", quorate.Watch(swappedAccounts, "ACCOUNTS", ""))
	moved := quorate.Define("bank", quorate.Watch(ledger, "ACCOUNTS", ""))
	next := quorate.Define("bank", quorate.Watch(migrated, "ACCOUNTS", ""))
	settled := quorate.NewTable[string, swappedAccount]("accounts").AtVersion(2)
	last := quorate.Define("bank", quorate.Watch(settled, "ACCOUNTS", ""))
	inBubble(t, func(t *testing.T) {
		r := startReleases(t, first)
		empty, err := firstChanges(t, accounts, r.nodes[0], 0)
		r.must(err)
		err = r.nodes[0].Update(t.Context(), func(tx *quorate.Tx) error {
			accounts.Put(tx, "ann", account{Balance: 100, Limit: 5000})
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		mustWatch := func(row any, err error, want any) {
			t.Helper()
			if row != want || err != nil {
				t.Errorf("the watch yields %+v, %v; want %+v", row, err, want)
			}
		}
		row, err := firstRow(t, accounts, r.client(first, 0))
		mustWatch(row, err, account{Balance: 100, Limit: 5000})
		row, err = firstRow(t, migrated, r.client(next, 0))
		mustWatch(row, err, swappedAccount{Balance: 100, Limit: 5000})
		for _, on := range []quorate.Executor{r.client(wrong, 0), foreign{r.nodes[0], wrong}} {
			row, err = firstRow(t, swappedAccounts, on)
			mustBeRefused(t, row, err, "operation ACCOUNTS", `"accounts"`, "field Limit")
		}
		row, err = firstRow(t, ledger, r.client(moved, 0))
		mustBeRefused(t, row, err, "operation ACCOUNTS", `"ledger"`)

		r.restart(0, next)
		r.awaitMigrations(0)
		row, err = firstRow(t, migrated, r.client(next, 0))
		mustWatch(row, err, swappedAccount{Balance: 100, Limit: 5000})
		row, err = firstRow(t, accounts, r.client(first, 0))
		mustBeRefused(t, row, err, "operation ACCOUNTS", "version 2")

		// The log has a row of version 1. Only a watcher that cannot convert it begins again.
		if changes, err := firstChanges(t, migrated, r.client(next, 0), empty.Revision); changes.Reset || err != nil {
			t.Errorf("with Migrate, the watch resumes with %+v, %v", changes, err)
		}
		changes, err := firstChanges(t, settled, r.client(last, 0), empty.Revision)
		if !changes.Reset || len(changes.Rows) != 1 {
			t.Fatalf("with AtVersion, the watch resumes with %+v, %v", changes, err)
		}
		mustWatch(*changes.Rows[0].Row, err, swappedAccount{Balance: 100, Limit: 5000})
	})
}

// firstRow returns the first row that a watch yields, or nil.
func firstRow[V any](t *testing.T, table quorate.Table[string, V], on quorate.Executor) (any, error) {
	changes, err := firstChanges(t, table, on, 0)
	if len(changes.Rows) > 0 {
		return *changes.Rows[0].Row, err
	}
	return nil, err
}

func firstChanges[V any](t *testing.T, table quorate.Table[string, V], on quorate.Executor, after uint64) (changes quorate.Changes[string, V], err error) {
	for changes, err = range table.Watch(t.Context(), on, after) {
		break
	}
	return changes, err
}

// Shapes that are too large for the first write are sent when the node asks for them.
func TestShapes_Large_AreSentOnRequest(t *testing.T) {
	type long struct{ FirstOfManyFields, SecondOfManyFields, ThirdOfManyFields string }
	type longer struct{ A, B, C, D, E, F long }
	service := quorate.Define("bank", swappedBank, quorate.Read[wide[longer]]("WIDE", ""))
	if size := len(bridge.Service(service).CallShapes().Encoded()); size <= 16<<10 {
		t.Fatalf("the shapes have only %d bytes", size)
	}
	inBubble(t, func(t *testing.T) {
		r := startReleases(t, firstBank)
		result, err := quorate.Do(t.Context(), r.client(service, 0), swapped{From: "ann", To: "bob"})
		mustBeRefused(t, result, err, "field From")
	})
}

type wide[T any] struct{ A, B, C, D, E, F T }

func (w wide[T]) Read(*quorate.View) (wide[T], error) { return w, nil }
