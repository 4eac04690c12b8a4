package rows

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"runtime/debug"
	"sync"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/inner"
	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/rowtool"
	"github.com/quorate/quorate/internal/rowtool/rowjson"
	"github.com/quorate/quorate/internal/rowtool/sqlscript"
)

// Query selects the lines of List.
type Query struct {
	Table string `json:"table"`
	// Index names an index of the table, whose keys then order and select the rows. A row appears once, even if several of its
	// keys are selected.
	Index string `json:"index,omitempty"`
	// Totals names totals of the table. The lines are then their groups:
	//
	//	{"table":"jobs","totals":"usage","key":"acme","count":3,"sum":120}
	Totals string `json:"totals,omitempty"`
	// Key selects one key, in JSON. Of a struct it may give only the leading fields: {"tenant":"acme"}, ["acme"] or "acme".
	Key json.RawMessage `json:"key,omitempty"`
	// From and To are the lowest and the highest key, both inclusive, in the forms of Key. With a Key, values without names are
	// for the fields that follow it.
	From json.RawMessage `json:"from,omitempty"`
	To   json.RawMessage `json:"to,omitempty"`
	// Backward begins with the highest key.
	Backward bool `json:"backward,omitempty"`
	// Limit is the most lines to list, or 0 for all.
	Limit int `json:"limit,omitempty"`
}

// A list holds a snapshot, which keeps the disk space of the rows that are overwritten meanwhile.
const (
	// listTimeMax bounds a list. It ends before the ten minutes of DB.View, after which the node reports a function that hangs.
	listTimeMax = 9 * time.Minute
	// listStallMax bounds how long a list waits for its writer to take the next piece.
	listStallMax = time.Minute
	// pieceBytes is the size from which lines are passed to the writer. A list has two pieces.
	pieceBytes = 64 << 10
	// bytesPerUnit is how much JSON is written with one unit of share.Work.
	bytesPerUnit = 32
)

// List writes the selected rows to w, each as the line that Get returns and a line feed, and returns their number. All are from one
// state, which has every write that was acknowledged before the call. Rows that the user may not read are left out, and a table
// without any readable part is an error. Rows have the newest version of their table, unless their migration fails.
// The indexes and totals of a table with hidden fields need +@admin.
//
// The list is complete only if the error is nil. It fails when the node begins to stop, after nine minutes, or when a Write
// takes a minute. The snapshot is then released, even while w blocks. Each Write has whole lines.
func (e *Editor) List(ctx context.Context, query Query, w io.Writer) (lines int64, err error) {
	if query.Limit < 0 {
		return 0, quorate.Errorf(quorate.CodeInvalid, "the limit is negative")
	}
	listing := rowtool.Listing{
		Table: query.Table, Index: query.Index, Totals: query.Totals, Backward: query.Backward,
		Equal: rowjson.Leading{JSON: query.Key}, From: rowjson.Leading{JSON: query.From}, To: rowjson.Leading{JSON: query.To},
		Show: func(row core.Row) []byte {
			line, _ := e.show(row)
			return line
		},
	}
	return e.stream(ctx, fmt.Sprintf("list table %.64q", query.Table), w, func(view *core.Handle, isAdmin bool, yield func([]byte) bool) error {
		listing.Visible = !isAdmin
		listed := 0
		return rowtool.ListRows(view, listing, func(_, line []byte) bool {
			listed++
			return yield(line) && listed != query.Limit
		})
	})
}

// SQL writes some tables to w as a script for the shells sqlite3 and psql, or all tables that the user may read. The script
// is one transaction, which replaces the tables of an earlier script. Each field is a column of its Go type, whatever the options of its
// json tag, and hidden fields are absent. The state, the rights and the time limits are those of List.
func (e *Editor) SQL(ctx context.Context, w io.Writer, tables ...string) error {
	action := "list all tables as SQL"
	if len(tables) > 0 {
		action = fmt.Sprintf("list tables %.64q as SQL", tables)
	}
	_, err := e.stream(ctx, action, w, func(view *core.Handle, _ bool, yield func([]byte) bool) error {
		return sqlscript.Write(view, tables, yield)
	})
	return err
}

// lineSource yields the lines of a list, without their line feeds.
type lineSource func(view *core.Handle, isAdmin bool, yield func(line []byte) bool) error

// stream writes the lines of a source to w, and returns their number.
func (e *Editor) stream(ctx context.Context, action string, w io.Writer, source lineSource) (lines int64, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	timer := time.AfterFunc(listTimeMax, func() {
		cancel(quorate.Errorf(quorate.CodeTooLarge, "the list has taken %v: select fewer rows, or read them faster, such as into a file", listTimeMax))
	})
	defer timer.Stop()

	l := &list{editor: e, action: action, source: source, ctx: ctx, cancel: cancel, pieces: make(chan []byte), work: e.turns.Work()}
	l.running.Go(l.read)
	for piece := range l.pieces {
		if _, err = w.Write(piece); err != nil {
			break
		}
	}
	cancel(nil)
	l.running.Wait()
	if err = cmp.Or(err, l.err); err == nil && len(l.piece) > 0 {
		_, err = w.Write(l.piece)
	}
	if err != nil {
		return 0, err
	}
	return l.lines, nil
}

// list reads the rows of one List. It has a goroutine of its own, so that it can give up its snapshot while the writer blocks.
type list struct {
	editor *Editor
	action string // for the log
	source lineSource
	ctx    context.Context
	cancel context.CancelCauseFunc
	// pieces passes all pieces but the last to the writer. It has no buffer, so a send shows that the previous piece is written.
	pieces  chan []byte
	running sync.WaitGroup

	// The remaining fields belong to read until it returns.
	piece, previous []byte
	lines           int64
	err             error
	work            share.Work
}

func (l *list) read() {
	defer close(l.pieces)
	defer l.work.Pause()
	defer func() {
		if p := recover(); p != nil { // on this goroutine it would end the process
			l.err = core.WithCause(quorate.Errorf(quorate.CodePanicked, "the list has panicked"), fmt.Errorf("%v\n%s", p, debug.Stack()))
		}
	}()
	l.err = inner.Of(l.editor.users).ViewRows(l.ctx, l.editor.db.View, l.readView)
	if cause, isOwn := context.Cause(l.ctx).(*quorate.Error); isOwn && l.err != nil {
		l.err = cause
	}
}

func (l *list) readView(view *quorate.View, isAdmin bool) error {
	inner.Of(l.editor.users).LogAction(l.ctx, l.action)
	var unsent error
	err := l.source(bridge.Handle(view), isAdmin, func(line []byte) bool {
		l.piece = append(append(l.piece, line...), '\n')
		l.lines++
		l.work.Add(1 + len(line)/bytesPerUnit)
		if len(l.piece) >= pieceBytes {
			unsent = l.send()
		}
		return unsent == nil
	})
	return cmp.Or(unsent, err)
}

// send passes the current piece to the writer.
func (l *list) send() error {
	l.work.Pause()
	if l.previous == nil { // a list of one piece needs no watch
		l.running.Go(l.endWithNode)
	}
	stalled := time.NewTimer(listStallMax)
	defer stalled.Stop()
	select {
	case l.pieces <- l.piece:
		l.piece, l.previous = l.previous[:0], l.piece
		return nil
	case <-stalled.C:
		return quorate.Errorf(quorate.CodeFailed, "the reader of the list has paused for %v: write the list to a file first", listStallMax)
	case <-l.ctx.Done():
		return core.ViewEnded(l.ctx)
	}
}

// endWithNode ends the list when its node begins to stop, which would otherwise wait for the view.
func (l *list) endWithNode() {
	node, ok := l.editor.db.(interface {
		AwaitRevision(context.Context, uint64) (uint64, error)
	})
	if !ok {
		return
	}
	if _, err := node.AwaitRevision(l.ctx, math.MaxUint64); l.ctx.Err() == nil {
		l.cancel(err)
	}
}
