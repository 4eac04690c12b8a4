package monitor

import (
	"fmt"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/text/notation"
	"github.com/quorate/quorate/node"
)

// DescribeJobs returns a line for each job, in the same order.
func DescribeJobs(jobs []node.JobStatus) (lines []string) {
	for _, job := range jobs {
		line := strings.TrimSpace(job.Kind + " " + job.Name)
		if job.Phase != "" {
			line += fmt.Sprintf(" (%s, %d done)", job.Phase, job.Done)
		}
		if job.Error != "" {
			line += fmt.Sprintf(" has been failing since %s: %s", notation.FormatTime(job.FailingSince.Truncate(time.Second)), job.Error)
		}
		lines = append(lines, line)
	}
	return lines
}
