package usercode

import (
	"context"
	"runtime/debug"
	"runtime/pprof"
	"sync"
	"sync/atomic"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
)

// Code inside a transaction may call its own cluster, through a node or a client.
//
//   - A write is refused. A command would wait for itself. The function of Update on a follower would not, but would repeat
//     that write with each run.
//   - A linearizable read is answered from the transaction. Beside it, the read would lack the writes of the transactions
//     just before, and a write that is computed from its result would lose them. Where that is impossible, the log says so.
//
// Such a call has no Tx, and its context may be any. So it is recognized by its goroutine.

// ErrReentry refuses such a write.
var ErrReentry = quorate.Errorf(quorate.CodeInvalid,
	"Do and Update cannot be called inside a command, trigger or Update, which would wait for itself: use DoIn with the same Tx")

// Writer is a goroutine that runs transactions of a guard's cluster. Only that goroutine uses it.
type Writer struct {
	guard     *Guard
	goroutine uintptr
	// tx is the handle of the innermost call. It is nil unless the writer is in writers.
	tx *core.Handle
	// outer is the writer of another cluster, inside whose transaction this one runs, or nil.
	outer *Writer
}

// Writer returns the current goroutine. On some platforms that takes microseconds, so do not call it while other calls wait.
func (g *Guard) Writer() *Writer { return &Writer{guard: g, goroutine: currentGoroutine()} }

// writers is the writers in this process that run user code. Each goroutine removes its entry before it exits, because a
// later goroutine may get its number.
var writers struct {
	count atomic.Int64
	// innermost maps the number of a goroutine to its *Writer.
	innermost sync.Map
}

func (w *Writer) begin(tx *core.Handle) {
	w.tx = tx
	outer, _ := writers.innermost.Swap(w.goroutine, w)
	w.outer, _ = outer.(*Writer)
	writers.count.Add(1)
}

func (w *Writer) end() {
	writers.count.Add(-1)
	if w.outer == nil {
		writers.innermost.Delete(w.goroutine)
	} else {
		writers.innermost.Store(w.goroutine, w.outer)
	}
	w.tx = nil
}

// findWriter returns the innermost writer on the current goroutine that meets a condition, or nil.
func findWriter(meets func(*Writer) bool) *Writer {
	if writers.count.Load() == 0 {
		return nil
	}
	innermost, _ := writers.innermost.Load(currentGoroutine())
	w, _ := innermost.(*Writer)
	for w != nil && !meets(w) {
		w = w.outer
	}
	return w
}

// Run calls work as the code of a transaction. It must be called on the goroutine of the writer.
func (w *Writer) Run(tx *quorate.Tx, work func()) {
	w.begin(bridge.Handle(&tx.View))
	defer w.end()
	work()
}

// BeginTx notes that the next call runs user code in a transaction. The goroutine of the Run calls it between calls, and
// remains a writer until its work ends, even if the call is abandoned.
func (r *Run) BeginTx(tx *quorate.Tx) {
	if w := r.supervisor.writer; w.tx == nil {
		w.begin(bridge.Handle(&tx.View))
	} else {
		w.tx = bridge.Handle(&tx.View)
	}
}

// Join calls work on the goroutine of a writer as a part of the running command, which waits for it. Afterwards the goroutine
// has the profiler labels of ctx, as after pprof.Do.
func (r *Run) Join(ctx context.Context, w *Writer, tx *quorate.Tx, work func()) {
	defer pprof.SetGoroutineLabels(ctx)
	pprof.SetGoroutineLabels(r.supervisor.labels) // for the stack in the log
	w.Run(tx, work)
}

// SwitchTx notes that the current goroutine continues a transaction with another handle, as a nested call begins or ends.
func (g *Guard) SwitchTx(from, to *core.Handle) {
	if w := findWriter(func(w *Writer) bool { return w.tx == from }); w != nil {
		w.tx = to
	}
}

// Enclosing returns the writer of the guard's cluster that runs a transaction on the current goroutine, or nil.
func (g *Guard) Enclosing() *Writer {
	return findWriter(func(w *Writer) bool { return w.guard == g || g.cluster != nil && w.belongsTo(g.cluster()) })
}

// EnclosingIn is Enclosing for the id of a cluster.
func EnclosingIn(cluster string) *Writer {
	return findWriter(func(w *Writer) bool { return w.belongsTo(cluster) })
}

// EnclosingLocal is Enclosing for any quoratetest.Local, which has no id.
func EnclosingLocal() *Writer {
	return findWriter(func(w *Writer) bool { return w.guard.cluster == nil })
}

func (w *Writer) belongsTo(cluster string) bool {
	return w.guard.cluster != nil && w.guard.cluster() == cluster
}

// TxForRead returns the transaction that must answer a linearizable read. It returns nil if w is nil, and with a warning if
// the transaction cannot answer at the moment.
func (w *Writer) TxForRead(read string) *core.Handle {
	if w == nil {
		return nil
	}
	if !w.tx.CanLend() {
		w.WarnOfRead(read, "the Tx is in use, for example by the index function or marshaler that reads")
		return nil
	}
	return w.tx
}

// WarnOfRead logs that a read is answered beside the transaction, once for each operation that makes such reads.
func (w *Writer) WarnOfRead(read, reason string) {
	call := w.tx.At().CallInfo()
	if _, warned := w.guard.readsBeside.LoadOrStore(call.Operation, true); !warned {
		call.Log(w.guard.log).Warn("a read inside a transaction does not see that transaction, so updates may be lost: use AskIn with the same Tx",
			"reason", read+": "+reason, "stack", string(debug.Stack()))
	}
}
