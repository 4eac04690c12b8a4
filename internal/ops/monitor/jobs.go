package monitor

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/node"
)

// DescribeJobs returns a line with the progress of each job, in the same order.
func DescribeJobs(jobs []node.JobStatus) (lines []string) {
	for _, job := range jobs {
		line := strings.TrimSpace(job.Kind + " " + job.Name)
		var details []string
		if job.Phase != "" {
			details = append(details, DescribeProgress(job.Phase, job.Done, job.Total))
		}
		if job.Backlog > 0 {
			details = append(details, fmt.Sprintf("backlog %d", job.Backlog))
		}
		if job.Failed > 0 {
			details = append(details, fmt.Sprintf("%d failed", job.Failed))
		}
		if job.FailedKey != "" {
			details = append(details, fmt.Sprintf("the oldest is %s in table %s", job.FailedKey, job.FailedTable))
		}
		if details != nil {
			line += " (" + strings.Join(details, ", ") + ")"
		}
		lines = append(lines, line)
	}
	return lines
}

// DescribeProgress returns a phase with its progress. total is 0 if it is not known.
func DescribeProgress(phase string, done, total uint64) string {
	if total == 0 {
		return fmt.Sprintf("%s, %d done", phase, done)
	}
	return fmt.Sprintf("%s, %d of %d done", phase, done, total)
}

// OtherJobs returns the jobs of the leader that a status does not also list as an index, a backfill or a migration.
func OtherJobs(s node.Status) []node.JobStatus {
	fills := fillsOf(s)
	return slices.DeleteFunc(slices.Clone(s.Jobs), func(job node.JobStatus) bool { return hasJob(fills, job) })
}

// fillsOf returns the unfinished indexes, backfills and migrations of a status as jobs.
func fillsOf(s node.Status) (fills []node.JobStatus) {
	for _, x := range s.Indexes {
		fills = append(fills, node.JobStatus{Kind: cmp.Or(x.Kind, "index"), Name: x.Name, Phase: x.Phase, Done: x.Done, Total: x.Total})
	}
	for _, b := range s.Backfills {
		fills = append(fills, node.JobStatus{Kind: "backfill", Name: b.Name, Phase: b.Phase, Done: b.Done, Total: b.Total})
	}
	for _, m := range s.Migrations {
		fills = append(fills, node.JobStatus{Kind: "migration", Name: m.Table, Phase: m.Phase, Done: m.Done, Total: m.Total})
	}
	return fills
}

func hasJob(jobs []node.JobStatus, job node.JobStatus) bool {
	return slices.ContainsFunc(jobs, func(j node.JobStatus) bool { return namespace(j) == namespace(job) && j.Name == job.Name })
}

// namespace returns the kind within which the name of a job is unique. A node whose release lacks some totals may take them for an index.
func namespace(job node.JobStatus) string {
	if job.Kind == "totals" {
		return "index"
	}
	return job.Kind
}

// DescribeBackfill returns a line for a backfill that is not complete, and one for each failed row that the status names.
func DescribeBackfill(b node.BackfillStatus) []string {
	line := fmt.Sprintf("%s of table %s is not complete: %s", b.Name, b.Table, DescribeProgress(b.Phase, b.Done, b.Total))
	if b.Failed > 0 {
		line += fmt.Sprintf(", %d failed", b.Failed)
	}
	return append([]string{line}, b.Errors...)
}
