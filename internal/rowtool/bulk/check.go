package bulk

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/text/textfile"
)

// repeatsMax bounds the lines that share a key of a unique index, and the lines of an undo that later ones replace. They take 100 MB.
const repeatsMax = 1 << 20

// checkedFile is the lines to apply, which are in a spool. Each has an ordinal, which counts them from 0.
type checkedFile struct {
	// digest names the content of the input, however it is encoded and wherever it is saved, and the cluster. So the undo of a trial
	// on a copy is never mixed into that of production.
	digest  string
	isUndo  bool
	batches []extent
	// lines is the number of lines that each yields.
	lines int64
	// replaced has the ordinals of the lines of an undo that a later line for the same row replaces.
	replaced map[int64]bool
	// shared has Line.Shared by ordinal.
	shared map[int64][]Digest
	// collections has the rows that have parts, by ordinal, and parts those parts, by their group.
	collections map[int64]uint64
	parts       map[uint64][]extent
}

// each calls visit with each batch. A large collection is a batch of its own.
func (f *checkedFile) each(spool *Spool, visit func([]Line) error) error {
	var ordinal int64
	for _, at := range f.batches {
		lines, err := spool.readLines(at)
		if err != nil {
			return err
		}
		kept := lines[:0]
		for _, line := range lines {
			line.Ordinal, line.Shared = ordinal, f.shared[ordinal]
			if group := f.collections[ordinal]; group != 0 {
				line.HasParts = true
				if line.Parts, err = f.partsOf(spool, group); err == nil {
					err = visit([]Line{line})
				}
			} else if !f.replaced[ordinal] {
				kept = append(kept, line)
			}
			if err != nil {
				return err
			}
			ordinal++
		}
		if err := visit(kept); err != nil {
			return err
		}
	}
	return nil
}

func (f *checkedFile) partsOf(spool *Spool, group uint64) (parts [][]byte, err error) {
	for _, at := range f.parts[group] {
		lines, err := spool.readLines(at)
		if err != nil {
			return nil, err
		}
		for _, line := range lines {
			parts = append(parts, line.Data)
		}
	}
	return parts, nil
}

// checker is the first phase of a run.
type checker struct {
	*run
	rows, uniqueKeys repeats
	// undoes is the digest in Result.Undoes of all lines so far, or "" if they differ. cluster is Answer.Cluster.
	undoes, cluster string
	// forms has the first line of each Form.Type.
	forms map[string]form
}

// form is a line, and its Form.Lacks.
type form struct {
	number int64
	lacks  string
}

// check has the node check all lines of the input, and sets file.
func (r *run) check(input io.Reader) error {
	r.file = checkedFile{
		replaced: make(map[int64]bool), shared: make(map[int64][]Digest), collections: make(map[int64]uint64), parts: make(map[uint64][]extent),
	}
	c := &checker{run: r, rows: repeats{spool: &r.spool}, uniqueKeys: repeats{spool: &r.spool}, forms: make(map[string]form)}
	var jobs pipeline
	if err := jobs.drain(c.readAll(&jobs, input)); err != nil {
		return err
	}
	if err := cmp.Or(c.rows.each(c.repeatedRow), c.uniqueKeys.each(c.repeatedKey)); err != nil {
		return err
	}
	r.file.isUndo = c.undoes != ""
	if len(r.file.collections) == 0 {
		return nil
	}
	return r.file.each(&r.spool, c.checkParts)
}

func (c *checker) readAll(jobs *pipeline, input io.Reader) error {
	records, digest := textfile.NewRecords(input, LineBytesMax), sha256.New()
	var lines []Line
	size := 0
	for {
		text, err := records.Next()
		if len(lines) > 0 && (err != nil || len(lines) == LinesMax || size+len(text) > BytesMax) {
			if err := c.startCheck(jobs, lines); err != nil {
				return err
			}
			lines, size = make([]Line, 0, len(lines)), 0
		}
		if err == io.EOF {
			err := jobs.drain(nil)
			digest.Write([]byte(c.cluster))
			c.file.digest = hex.EncodeToString(digest.Sum(nil)[:6])
			return err
		}
		if coded, ok := errors.AsType[*quorate.Error](err); ok {
			return coded
		}
		if err != nil {
			return cmp.Or[error](jobs.drain(nil), quorate.Errorf(quorate.CodeInvalid, "%w", err)) // an earlier bad line comes first
		}
		digest.Write(text)
		lines, size = append(lines, Line{Number: int64(records.Line()), Data: bytes.Clone(text)}), size+len(text)
	}
}

func (c *checker) startCheck(jobs *pipeline, lines []Line) error {
	return jobs.start(requestsMax, func() func() error {
		answer, err := ask(c.ctx, c.send, "", &Request{Phase: Check, Lines: lines, Restore: c.Restore})
		return func() error {
			if err != nil {
				return err
			}
			c.cluster = answer.Cluster
			return c.keep(lines, answer.Results)
		}
	})
}

// keep puts the lines of a checked batch into the spool.
func (c *checker) keep(lines []Line, results []Result) error {
	kept, parts := lines[:0], make(map[uint64][]Line)
	for i, line := range lines {
		result := &results[i]
		line.Data = result.Data
		var err error
		switch result.Verdict {
		case Ignored:
		case Skipped:
			c.summary.counts[Skipped]++
		case Part:
			parts[result.Group] = append(parts[result.Group], line)
			err = c.rows.add(result.Row, mention{-1, line.Number})
		case Applied:
			kept = append(kept, line)
			err = c.note(line.Number, result)
		default:
			err = c.bad(line.Number, "%s", result.Reason)
		}
		if err != nil {
			return err
		}
	}
	for group, lines := range parts {
		at, err := c.spool.addLines(lines)
		if err != nil {
			return err
		}
		c.file.parts[group] = append(c.file.parts[group], at)
	}
	at, err := c.spool.addLines(kept)
	c.file.batches = append(c.file.batches, at)
	return err
}

// note remembers what must be compared with other lines.
func (c *checker) note(number int64, result *Result) error {
	by := mention{c.file.lines, number}
	c.file.lines++
	if undoes, _, _ := strings.Cut(result.Undoes, "/"); by.ordinal == 0 {
		c.undoes = undoes
	} else if undoes != c.undoes {
		c.undoes = ""
	}
	if result.Reason != "" && !slices.Contains(c.summary.warnings, result.Reason) {
		c.summary.warnings = appendFirst(c.summary.warnings, result.Reason)
	}
	if result.Group != 0 {
		c.file.collections[by.ordinal] = result.Group
	}
	err := c.rows.add(result.Row, by)
	for _, key := range result.Wants {
		err = cmp.Or(err, c.uniqueKeys.add(key, by))
	}
	for _, given := range result.Forms {
		err = cmp.Or(err, c.checkForm(number, given))
	}
	return err
}

// checkForm refuses a line that lacks a field which another line of its table has. The export of an older release lacks the fields
// that were appended since, but in all of its lines.
func (c *checker) checkForm(number int64, given Form) error {
	own := form{number, given.Lacks}
	first, seen := c.forms[given.Type]
	if !seen {
		c.forms[given.Type] = own
	}
	if !seen || first.lacks == own.lacks {
		return nil
	}
	if own.lacks == "" {
		own, first = first, own
	}
	return c.bad(own.number, "field %q is missing, and would become zero; the export of an older release would lack the same fields in %s %d",
		own.lacks, c.Unit, first.number)
}

// repeatedRow refuses a row that is given twice: a repeated run could not tell which of its lines it has applied. But in the undo of a
// run that was repeated, the later line has what the row was when its change took effect last.
func (c *checker) repeatedRow(_ Digest, earlier, later mention) error {
	if c.undoes == "" || len(c.file.replaced) == repeatsMax {
		return c.bad(later.number, "the row is given twice, first in %s %d: join the two lines", c.Unit, earlier.number)
	}
	c.file.replaced[earlier.ordinal] = true
	c.file.lines--
	return nil
}

// repeatedKey lets two restored rows share a key of a unique index. Any other duplicate would be a new one, which the index refuses.
func (c *checker) repeatedKey(key Digest, earlier, later mention) error {
	if len(c.file.shared) >= repeatsMax {
		return c.bad(later.number, "over %d rows have the same key in a unique index as another line: correct the lines", repeatsMax)
	}
	for _, by := range []mention{earlier, later} {
		c.file.shared[by.ordinal] = append(c.file.shared[by.ordinal], key)
	}
	return nil
}

// checkParts checks a large collection together with its elements.
func (c *checker) checkParts(lines []Line) error {
	if len(lines) != 1 || !lines[0].HasParts {
		return nil
	}
	answer, err := ask(c.ctx, c.send, "", &Request{Phase: Check, Lines: lines, Restore: true})
	if err == nil && answer.Results[0].Verdict == Bad {
		err = c.bad(lines[0].Number, "%s", answer.Results[0].Reason)
	}
	return err
}

func (c *checker) bad(number int64, format string, args ...any) error {
	return quorate.Errorf(quorate.CodeInvalid, "%s %d: %s", c.Unit, number, fmt.Sprintf(format, args...))
}
