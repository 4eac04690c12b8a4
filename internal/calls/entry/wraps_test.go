package entry_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/test/inmem"
)

// fail returns the error that a test has set.
type fail struct{}

var failure error

func (fail) Apply(*quorate.Tx) (int64, error) { return 0, failure }

// errors.Is finds the same targets in the error of an operation before and after it is encoded.
func TestReply_WrappedErrors(t *testing.T) {
	var (
		empty    = quorate.Errorf("queue", "empty")
		notEmpty = quorate.Errorf("queue", "not empty")
		emptyBox = quorate.Errorf("box", "empty")
		anyQueue = &quorate.Error{Code: "queue"}
		derived  = fmt.Errorf("visa: %w", empty)
		lost     = &quorate.Error{Code: quorate.CodeUnavailable, Message: "lost", OutcomeUnknown: true}
		targets  = []error{empty, notEmpty, emptyBox, anyQueue, derived, lost, io.EOF, context.Canceled, &quorate.Error{}}
		on       = inmem.New(quorate.Define("failing", quorate.Write[fail]("FAIL", "")))
	)
	for _, tt := range []struct {
		err  error
		code quorate.Code
		is   []error
		// plain is set if the encoded message has no digests.
		plain bool
	}{
		{empty, "queue", []error{empty, anyQueue}, true},
		{notEmpty, "queue", []error{notEmpty, anyQueue}, true},
		{fmt.Errorf("job x: %w", derived), "queue", []error{empty, anyQueue, derived}, true},
		{fmt.Errorf("job x: %w", anyQueue), "queue", []error{anyQueue}, true},
		{fmt.Errorf("%w since noon", derived), "queue", []error{empty, anyQueue, derived}, false},
		{errors.Join(emptyBox, notEmpty, io.EOF), "box", []error{emptyBox, notEmpty, anyQueue, io.EOF}, false},
		{quorate.Errorf("own", "%w", empty), "own", []error{empty, anyQueue}, false},
		{quorate.Errorf("own", "%v", empty), "own", nil, true},
		{quorate.Errorf("own", "%[2]w and %[1]w", emptyBox, context.Canceled), "own", []error{emptyBox, context.Canceled}, false},
		{fmt.Errorf("a: %w", quorate.Errorf("own", "b (%w)", lost)), "own", []error{lost}, false},
		{io.EOF, quorate.CodeFailed, []error{io.EOF}, true},
		{fmt.Errorf("read: %w", io.EOF), quorate.CodeFailed, []error{io.EOF}, true},
		{io.ErrUnexpectedEOF, quorate.CodeFailed, nil, true},
		{quorate.Errorf("own", "a name like x [wraps 0123456789abcdef]"), "own", nil, false},
		{quorate.Errorf("own", "a name like x [wraps]"), "own", nil, false},
		{quorate.Errorf("own", "a name like x [wraps gifts]"), "own", nil, true},
	} {
		failure = tt.err
		_, got := quorate.Do(t.Context(), on, fail{})
		for hops := range 3 {
			if got.Error() != tt.err.Error() || strings.Contains(got.Error(), "%!") || quorate.CodeOf(got) != tt.code || quorate.OutcomeUnknown(got) {
				t.Errorf("%q after %d hops: %#v", tt.err, hops, got)
			}
			for _, target := range targets {
				if want := slices.Contains(tt.is, target); errors.Is(got, target) != want {
					t.Errorf("%q after %d hops: errors.Is is %v for %#v", tt.err, hops, !want, target)
				}
			}
			encoded := entry.AppendReply(nil, quorate.Reply{Err: got})
			bare := entry.AppendReply(nil, quorate.Reply{Err: &quorate.Error{Code: tt.code, Message: "x"}})
			if plain := len(encoded) == len(bare)-1+len(got.Error()); plain != tt.plain {
				t.Errorf("%q after %d hops is encoded as %q", tt.err, hops, encoded)
			}
			reply, err := entry.ReadReply(encoded)
			if err != nil {
				t.Fatal(err)
			}
			got = reply.Err
		}
	}
	if err := quorate.Errorf("own", "order 7: %w", lost); !quorate.OutcomeUnknown(err) {
		t.Errorf("%q is not applied, and wraps an error of unknown outcome", err)
	}
}
