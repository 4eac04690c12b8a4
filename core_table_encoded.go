package quorate

import (
	"context"
	"iter"

	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/engine"
)

type engineTable = engine.Table[Tx, Reader, Executor]

// tableHooks implements engine.Table, and the interface that package bridge declares. Its methods
// cannot belong to Table, where they would be public.
type tableHooks struct {
	table *tableInfo
	// showKey limits the keys of WatchJSON, if it is not nil.
	showKey func(key any) bool
}

// hooksOf implements the hook TableOf.
func hooksOf(part Part) engineTable { return part.(interface{ hooks() engineTable }).hooks() }

func (o Operation) hooks() engineTable { return tableHooks{table: o.watch.table} }

func (h tableHooks) Filtered(show func(key any) bool) engineTable {
	return tableHooks{h.table, show}
}

func (h tableHooks) ShowAs(watch *Operation, show func(row any) Value, needs string) {
	watch.watch.show, watch.watch.needs = show, needs
}

func (h tableHooks) SetDatabase(of engine.Databases, number int) {
	h.table.databases, h.table.database = of, number
}

func (h tableHooks) SetIndirect(owned func(*View, acl.Ranges) (prefixes []string)) {
	h.table.indirectBytes = func(view *View, ranges acl.Ranges) (size int64) {
		for _, prefix := range owned(view, ranges) {
			size += view.rangeBytes(prefixRange(prefix))
		}
		return size
	}
}

func (h tableHooks) WatchEncoded(ctx context.Context, on Executor, after uint64, end []byte) iter.Seq2[engine.Page, error] {
	w, err := h.table.watcher(ctx, on, after, nil)
	if err != nil {
		return func(yield func(engine.Page, error) bool) { yield(engine.Page{}, err) }
	}
	w.step.End = end
	return w.pages(ctx)
}

func (h tableHooks) GetEncoded(from Reader, key []byte) (row []byte, found bool) {
	view := from.view()
	defer view.leave()
	if !view.enter() {
		return nil, false
	}
	m := view.ownMemory()
	info := h.table
	m.readKey = append(append(m.readKey[:0], info.prefix...), key...)
	view.checkEncoded(info, m.readKey, toRead)
	return view.get(m.readKey)
}

func (h tableHooks) ReplaceEncoded(tx *Tx, key, row []byte) {
	defer tx.leave()
	if !tx.enter() {
		return
	}
	info := h.table
	rowKey := append(append(tx.alloc(len(info.prefix)+len(key)), info.prefix...), key...)
	tx.checkEncoded(info, rowKey, toWrite)
	old := tx.beforeWrite(info, rowKey)
	tx.replace(rowKey, row)
	tx.afterWrite(old)
}

// checkEncoded checks that a table is listed, and the rights for a row.
func (v *View) checkEncoded(table *tableInfo, rowKey []byte, to access) {
	if v.lastTable != table {
		v.checkListed(table)
	}
	v.checkRow(table, rowKey, to)
}
