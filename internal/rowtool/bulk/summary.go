package bulk

import (
	"cmp"
	"encoding/json"
)

// namesMax bounds the rows that a summary names.
const namesMax = 10

// Summary describes a run, also one that has failed.
type Summary struct {
	// counts has the number of lines with each verdict.
	counts                [Ignored]int
	conflicting, warnings []string
	// Undo is the path of the undo, or "" if the run has left none.
	Undo string
}

func (s *Summary) add(result *Result) {
	s.counts[result.Verdict]++
	switch result.Verdict {
	case Conflict, Taken:
		s.conflicting = appendFirst(s.conflicting, cmp.Or(result.Reason, result.Name))
	case Invalid, Duplicate:
		s.warnings = appendFirst(s.warnings, result.Reason)
	}
}

func appendFirst(texts []string, text string) []string {
	if len(texts) == namesMax {
		return texts
	}
	return append(texts, text)
}

// stored returns the number of lines that have written their row.
func (s *Summary) stored() int { return s.counts[Applied] + s.counts[Invalid] + s.counts[Duplicate] }

// RestoreReport has the fields of rows.Report.
type RestoreReport struct {
	Restored, Unchanged, Conflicts int
	Conflicting                    []string
	Expired, Skipped, Invalid      int
	Warnings                       []string
	Duplicates                     int
}

// Restore returns the summary of a restore.
func (s *Summary) Restore() RestoreReport {
	return RestoreReport{
		Restored: s.stored(), Unchanged: s.counts[Unchanged], Conflicts: s.counts[Conflict] + s.counts[Taken],
		Conflicting: append([]string{}, s.conflicting...), Expired: s.counts[Expired], Skipped: s.counts[Skipped],
		Invalid: s.counts[Invalid] + s.counts[Duplicate], Warnings: s.warnings, Duplicates: s.counts[Duplicate],
	}
}

// ApplyReport has the fields of rows.Applied.
type ApplyReport struct {
	Applied, Unchanged, NotApplied int
	Undo                           string
}

// Apply returns the summary of a file of changes.
func (s *Summary) Apply() ApplyReport {
	notApplied := s.counts[Conflict] + s.counts[Taken] + s.counts[Expired] + s.counts[Skipped] + s.counts[Withheld]
	return ApplyReport{s.stored(), s.counts[Unchanged], notApplied, s.Undo}
}

// Outcome has the fields of rows.Outcome.
type Outcome struct {
	Line               int64
	Applied, Unchanged bool
	Reason, Row        string
	Before, After      json.RawMessage
}

// Outcome returns the result of a line in a file of changes.
func (r *Result) Outcome(number int64) Outcome {
	return Outcome{number, r.Verdict.IsStored(), r.Verdict == Unchanged, r.Reason, r.Name, r.Before, r.After}
}
