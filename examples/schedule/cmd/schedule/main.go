// Command schedule runs a cluster whose leader prints a report every ten seconds.
package main

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/cli"
	"github.com/quorate/quorate/examples/schedule"
	"github.com/quorate/quorate/node"
)

// Due returns when the next report is due.
type Due struct{}

// Read implements quorate.Query.
func (Due) Read(view *quorate.View) (time.Time, error) {
	due, _ := schedule.Next.Get(view, "report")
	return due, nil
}

var service = quorate.Define("schedule", schedule.Next, quorate.Read[Due]("DUE", "Return when the next report is due."))

// makeReports retries after an error, because returning the error would stop the node.
func makeReports(ctx context.Context, n *node.Node) error {
	for {
		err := schedule.Every(ctx, n, "report", 10*time.Second, func(context.Context) {
			fmt.Println("report of", time.Now().Format(time.RFC3339))
		})
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(time.Second):
			log.Println("retrying the schedule:", err)
		}
	}
}

func main() { cli.Main(service, cli.Task(makeReports)) }
