package api_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/quoratetest"
)

// detachedDB is a wrapper that loses the context of Update.
type detachedDB struct{ quorate.DB }

func (d detachedDB) Update(_ context.Context, fn func(*quorate.Tx) error) error {
	return d.DB.Update(context.Background(), fn)
}

func TestUpdateOnce(t *testing.T) {
	type receipt struct{ Number int64 }
	issued := quorate.NewCounters[string]("issued")
	local := quoratetest.NewLocal(t, quorate.Define("receipts", issued))
	issue := func(tx *quorate.Tx) (receipt, error) { return receipt{issued.Add(tx, "all", 1)}, nil }
	for i, step := range []struct {
		on   quorate.DB
		id   quorate.CallID
		want int64
		code quorate.Code
	}{
		{on: local, id: "a", want: 1},
		{on: local, id: "a", want: 1},
		{on: struct{ quorate.DB }{local}, id: "a", want: 1},
		{on: local, want: 2},
		{on: local, want: 3},
		{on: detachedDB{local}, id: "a", code: quorate.CodeInvalid},
		{on: local, id: quorate.CallID(strings.Repeat("x", quorate.CallIDBytesMax+1)), code: quorate.CodeInvalid},
		{on: local, id: "b", want: 4},
	} {
		if got, err := quorate.UpdateOnce(t.Context(), step.on, step.id, issue); got.Number != step.want || quorate.CodeOf(err) != step.code {
			t.Errorf("step %d: got %v, %v; want %d and the code %q", i, got, err, step.want, step.code)
		}
	}

	// A later release has renamed the field.
	type renamed struct{ Serial int64 }
	got, err := quorate.UpdateOnce(t.Context(), local, "b", func(*quorate.Tx) (renamed, error) { return renamed{}, nil })
	if got.Serial != 4 || err != nil {
		t.Errorf("with a renamed field: got %v, %v; want 4", got, err)
	}
	if _, err := quorate.UpdateOnce(t.Context(), local, "c", func(*quorate.Tx) (chan int, error) { return nil, nil }); quorate.CodeOf(err) != quorate.CodeInvalid {
		t.Errorf("a result that cannot be stored: got %v", err)
	}
	failed := errors.New("out of paper")
	for _, id := range []quorate.CallID{"", "c"} {
		_, err := quorate.UpdateOnce(t.Context(), local, id, func(*quorate.Tx) (struct{}, error) { return struct{}{}, failed })
		if !errors.Is(err, failed) || quorate.CodeOf(err) != quorate.CodeFailed {
			t.Errorf("a function that fails, with the id %q: got %v", id, err)
		}
	}
}
