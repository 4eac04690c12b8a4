package main

import (
	"context"
	"fmt"
)

// queue is a range of keys in the order of their numbers. It has one caller.
type queue struct {
	rows   ordered
	prefix string
	// head is the number of the first row, and tail that of the next new one.
	head, tail int
}

// newQueue returns a queue of so many rows that has already served as many. A range read that
// steps over deleted rows, or over those that it does not return, is slower in a larger queue.
func newQueue(ctx context.Context, s store, rows int) (*queue, error) {
	q := &queue{rows: s, prefix: fmt.Sprintf("q%d:", rows), head: rows, tail: 2 * rows}
	keys := stored()
	keys.Keys, keys.KeyFormat = q.tail, q.prefix+rowFormat
	err := s.fill(ctx, keys)
	for from := 0; from < rows && err == nil; from += removeKeysMax {
		var served []string
		for i := from; i < min(rows, from+removeKeysMax); i++ {
			served = append(served, q.key(i))
		}
		err = s.remove(ctx, served)
	}
	return q, err
}

const (
	// rowFormat makes the order of the keys that of their numbers.
	rowFormat = "%012d"
	// removeKeysMax is the number of rows that one call deletes in the preparation.
	removeKeysMax = 1000
)

func (q *queue) key(number int) string { return q.prefix + fmt.Sprintf(rowFormat, number) }

// job pushes a row, and claims the first one: it finds it with a range read, and deletes it.
func (q *queue) job(ctx context.Context) error {
	err := q.rows.push(ctx, q.key(q.tail))
	if err != nil {
		return err
	}
	q.tail++
	first, err := q.rows.first(ctx, q.prefix)
	if err != nil {
		return err
	}
	if want := q.key(q.head); first != want {
		return fmt.Errorf("the first row is %q, not %q", first, want)
	}
	q.head++
	return q.rows.remove(ctx, []string{first})
}
