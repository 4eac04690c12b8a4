package metrics_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/test/testkit"
)

// The list has each metric of a leader with its type, its labels, and the values of those that have fixed words.
func TestReleased_List(t *testing.T) {
	var lines []string
	synctest.Test(t, func(t *testing.T) {
		leader := startCluster(t)[0]
		time.Sleep(time.Second) // until all have answered the leader
		label := regexp.MustCompile(`(\w+)="([^"]*)"`)
		var name string
		for line := range strings.Lines(leader.request("GET", "/metrics", "")) {
			if words := strings.Fields(line); strings.HasPrefix(line, "# TYPE quorate_") {
				name = words[2]
				lines = append(lines, fmt.Sprint("metric ", name, " ", words[3]))
			}
			if !strings.HasPrefix(line, "quorate_") {
				continue
			}
			for _, pair := range label.FindAllStringSubmatch(line, -1) {
				lines = append(lines, fmt.Sprint("metric ", name, " label ", pair[1]))
				if !slices.Contains([]string{"le", "member", "operation", "version", "go", "cluster", "cluster_id"}, pair[1]) {
					lines = append(lines, fmt.Sprint("metric ", name, " label ", pair[0]))
				}
			}
		}
	})
	testkit.KeepsReleased(t, lines)
}
