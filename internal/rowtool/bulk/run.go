package bulk

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"slices"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/core"
)

const (
	// LinesMax bounds the lines of one transaction, which then takes about a tenth of the time limit of a call.
	LinesMax = 1000
	// BytesMax bounds their text, unless there is only one.
	BytesMax = 2 << 20
	// LineBytesMax bounds a line: a row takes up to six times its size with escapes.
	LineBytesMax = 8 * core.SizeLimitMax
	// plansMax is how often a line is planned whose undo keeps changing.
	plansMax = 20
)

// Options describe a run. All functions may be nil, and are called on the goroutine of Run.
type Options struct {
	// ID may be empty. A run that is repeated under its id gets the first answers.
	ID string
	// Restore means that the input has exported rows, and not changes. Overwrite lets them replace other content.
	Restore, Overwrite bool
	DryRun             bool
	// Undo returns the path of the undo of a file with a digest. Without it, the run has no undo.
	Undo func(digest string) string
	// NumberedUndo means that a number may be added to that path, if it has the undo of a finished run.
	NumberedUndo bool
	// Partial lets each line count alone, also in a file that fits one transaction.
	Partial bool
	// Unit is what errors call a line, if not "line".
	Unit string
	// Report gets the final result of each line. Its error ends the run.
	Report func(number int64, result *Result) error
	// Progress is told how many of the checked lines have their result.
	Progress func(done, total int64)
}

// run is one call of Run.
type run struct {
	Options
	ctx     context.Context
	send    Send
	spool   Spool
	summary Summary
	// file is the result of the check.
	file checkedFile
	// name is Request.Run, and event Request.Event.
	name  string
	event uint64
	// undo is nil without Options.Undo, and in a dry run.
	undo *undoFile
	// done counts the lines with a final result, and sent those that the first pass has sent. batches counts the batches.
	done, sent int64
	batches    int
	swaps      swaps
}

// Run applies or restores the lines of an input. A file of changes that fits one transaction is atomic. If an error follows
// a stored line, its outcome is unknown.
func Run(ctx context.Context, send Send, input io.Reader, options Options) (_ Summary, err error) {
	r := &run{Options: options, ctx: ctx, send: send}
	r.Unit = cmp.Or(r.Unit, "line")
	defer r.spool.Close()
	if err := r.check(input); err != nil {
		return Summary{}, err
	}
	r.name = fmt.Sprintf("%x", DigestOf([]byte(cmp.Or(r.ID, rand.Text())+r.file.digest)))
	if r.Undo != nil && !r.DryRun {
		if r.undo, err = openUndo(r.Undo(r.file.digest), r.file.digest, r.NumberedUndo); err != nil {
			return Summary{}, err
		}
	}
	if err = r.applyAll(); err == nil {
		err = r.swaps.each(&r.spool, func(lines []Line) error { return r.start(new(pipeline), 1, lines, false) })
	}
	if r.undo != nil {
		r.summary.Undo = r.undo.close(err == nil)
	}
	if stored := r.summary.stored(); err != nil && stored > 0 && !r.DryRun {
		partial := quorate.Errorf(quorate.CodeOf(err), "%d rows were stored before this error: %w", stored, err)
		partial.OutcomeUnknown = true
		err = partial
	}
	return r.summary, err
}

// applyAll is the first pass over the checked lines.
func (r *run) applyAll() (err error) {
	var jobs pipeline
	defer func() { err = jobs.drain(err) }()
	// Without Overwrite, a restore frees no key of a unique index.
	maySwap := len(r.file.batches) > 1 && (!r.Restore || r.Overwrite)
	return r.file.each(&r.spool, func(lines []Line) error {
		depth := requestsMax
		// The undo has one writer. A run has one audit event only if the next request knows it.
		if r.undo != nil || r.event == 0 && !r.DryRun {
			depth = 1
		}
		r.sent += int64(len(lines))
		if r.undo != nil && !r.isAtomic() { // an interrupted run has applied these, and others may have written their rows since
			count := len(lines)
			lines = slices.DeleteFunc(lines, func(line Line) bool { return r.undo.applied.has(line.Ordinal) })
			r.summary.counts[Unchanged] += count - len(lines)
			r.done += int64(count - len(lines))
		}
		return r.start(&jobs, depth, lines, maySwap)
	})
}

func (r *run) isAtomic() bool { return !r.Restore && !r.Partial && len(r.file.batches) == 1 }

// start settles a batch. With maySwap, the lines that find a unique key taken wait for the second pass.
func (r *run) start(jobs *pipeline, depth int, lines []Line, maySwap bool) error {
	r.batches++
	b := &batch{ctx: r.ctx, send: r.send, undo: r.undo, number: r.batches, request: Request{
		Restore: r.Restore, Overwrite: r.Overwrite, Atomic: r.isAtomic(), Preview: r.DryRun,
		Run: r.name, Event: r.event, Later: r.file.lines - r.sent,
	}}
	if r.Undo != nil {
		b.request.Undoes = r.file.digest
	}
	return jobs.start(depth, func() func() error {
		err := b.settle(lines)
		return func() error {
			r.event = max(r.event, b.request.Event)
			var unreported error
			for i := range b.results { // also after an error, since they have taken effect
				unreported = cmp.Or(unreported, r.finish(&b.lines[i], &b.results[i], maySwap))
			}
			if r.Progress != nil {
				r.Progress(r.done, r.file.lines)
			}
			return cmp.Or(err, unreported)
		}
	})
}

// finish counts and reports the result of a line, unless the line gets a second try.
func (r *run) finish(line *Line, result *Result, maySwap bool) error {
	if result.Verdict == Taken && maySwap && len(r.swaps.waiting) < swapsMax {
		return r.swaps.add(&r.spool, line, result)
	}
	// The row is as the line wants, but its condition does not hold. Only the undo tells whether an earlier run has done that,
	// or another writer. Without one, the reason stays as a warning.
	switch isUnmet := result.Verdict == Unchanged && result.Reason != ""; {
	case !isUnmet:
	case r.file.isUndo, r.undo != nil && r.undo.tried.has(line.Ordinal):
		result.Reason = ""
	case r.undo != nil:
		result.Verdict = Conflict
	}
	r.done++
	return r.report(line.Number, result)
}

func (r *run) report(number int64, result *Result) error {
	if result.Verdict >= Ignored {
		return core.Errorf(core.CodeInternal, "%s %d has the unknown verdict %d: use the release of the node", r.Unit, number, result.Verdict)
	}
	r.summary.add(result)
	if r.Report == nil {
		return nil
	}
	return r.Report(number, result)
}
