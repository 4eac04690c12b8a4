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
