package bulk

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/quorate/quorate"
)

// batch plans and commits some lines. It shares nothing with other batches but the undo, which only one uses at a time.
type batch struct {
	ctx  context.Context
	send Send
	undo *undoFile // may be nil
	// number counts the batches of a run. The second pass may have the same request as the first, and needs another answer.
	number int
	// request has the fields that all requests of the batch share.
	request Request
	// lines has the lines that have a result, and results those results.
	lines   []Line
	results []Result
}

// settle gives each line a result, unless it fails.
func (b *batch) settle(lines []Line) error {
	for attempt := 1; len(lines) > 0; attempt++ {
		results, err := b.try(lines, attempt)
		// A transaction with one of these errors has had no effect.
		if code := quorate.CodeOf(err); (code == quorate.CodeTooSlow || code == quorate.CodeTooLarge) && len(lines) > 1 {
			if b.request.Atomic {
				return quorate.Errorf(code, "the file is applied in one transaction, for which it is too much: divide it: %w", err)
			}
			if err := b.settle(lines[:len(lines)/2]); err != nil {
				return err
			}
			return b.settle(lines[len(lines)/2:])
		}
		if err != nil {
			return err
		}
		lines = b.keep(lines, results, attempt == plansMax)
	}
	return nil
}

// keep notes the final results, and returns the lines that must be planned again.
func (b *batch) keep(lines []Line, results []Result, isLast bool) (again []Line) {
	isStale := func(r Result) bool { return r.Verdict == Stale }
	if b.request.Atomic && !isLast && slices.ContainsFunc(results, isStale) {
		return lines
	}
	b.lines, b.results = slices.Grow(b.lines, len(lines)), slices.Grow(b.results, len(lines))
	for i, result := range results {
		if isStale(result) && !isLast {
			again = append(again, lines[i])
			continue
		}
		if isStale(result) {
			result.Verdict, result.Reason = Conflict, result.Name+" is written too often to save its undo"
		}
		b.lines, b.results = append(b.lines, lines[i]), append(b.results, result)
	}
	return again
}

// try makes one attempt. Whenever it stops, the undo has a line for each change that has taken effect.
func (b *batch) try(lines []Line, attempt int) ([]Result, error) {
	switch {
	case b.request.Preview:
		return b.ask(Plan, lines, attempt)
	case b.undo == nil:
		return b.ask(Commit, lines, attempt)
	}
	planned, err := b.ask(Plan, lines, attempt)
	if err != nil || !slices.ContainsFunc(planned, func(r Result) bool { return r.Verdict.IsStored() }) {
		return planned, err
	}
	saved, err := b.undo.save(lines, planned)
	if err != nil {
		return nil, err
	}
	for i := range lines {
		// Any other line has no undo on disk. Without a guard it is planned again, should it be possible by now.
		if lines[i].Guard = (Guard{}); planned[i].Verdict.IsStored() {
			lines[i].Guard = planned[i].Guard
		}
	}
	results, err := b.ask(Commit, lines, attempt)
	if quorate.OutcomeUnknown(err) {
		return nil, err // the undo of a change that was not made finds its row unchanged, or has a condition that fails
	}
	for i, at := range saved {
		if err != nil || !results[i].Verdict.IsStored() {
			if errErase := b.undo.erase(at); errErase != nil { // a further step would make the line look applied
				return nil, &quorate.Error{Code: quorate.CodeFailed, OutcomeUnknown: true, Message: errErase.Error()}
			}
		}
	}
	return results, err
}

func (b *batch) ask(phase Phase, lines []Line, attempt int) ([]Result, error) {
	request, id := b.request, ""
	request.Phase, request.Lines = phase, lines
	if phase == Commit {
		// The request has the name of the run, which covers the id of the run.
		id = fmt.Sprintf("rows-%x", DigestOf(fmt.Appendf(Encode(&request), "%d %d", b.number, attempt)))
	}
	answer, err := ask(b.ctx, b.send, id, &request)
	if err != nil {
		return nil, err
	}
	b.request.Event = cmp.Or(answer.Event, b.request.Event)
	return answer.Results, nil
}

// ask is send, and checks the answer.
func ask(ctx context.Context, send Send, id string, request *Request) (*Answer, error) {
	answer, err := send(ctx, id, request)
	if err == nil && len(answer.Results) != len(request.Lines) {
		err = &quorate.Error{Code: quorate.CodeInternal, OutcomeUnknown: true, Message: "the node has not answered each line"}
	}
	return answer, err
}
