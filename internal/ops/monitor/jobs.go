package monitor

import (
	"fmt"
	"strings"

	"github.com/quorate/quorate/node"
)

// DescribeJobs returns a line with the progress of each job, in the same order.
func DescribeJobs(jobs []node.JobStatus) (lines []string) {
	for _, job := range jobs {
		line := strings.TrimSpace(job.Kind + " " + job.Name)
		if job.Phase != "" {
			line += fmt.Sprintf(" (%s, %d done)", job.Phase, job.Done)
		}
		lines = append(lines, line)
	}
	return lines
}

// DescribeBackfill returns a line for a backfill that is not complete, and one for each failed row that the status names.
func DescribeBackfill(b node.BackfillStatus) []string {
	line := fmt.Sprintf("%s of table %s is not complete: %s, %d done", b.Name, b.Table, b.Phase, b.Done)
	if b.Failed > 0 {
		line += fmt.Sprintf(", %d failed", b.Failed)
	}
	return append([]string{line}, b.Errors...)
}
