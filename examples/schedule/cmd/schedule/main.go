// Command schedule is a cluster that makes a report every ten seconds, on the node that leads.
package main

import (
	"context"
	"fmt"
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

func makeReports(ctx context.Context, n *node.Node) error {
	return schedule.Every(ctx, n, "report", 10*time.Second, func(context.Context) {
		fmt.Println("report of", time.Now().Format(time.RFC3339))
	})
}

func main() { cli.Main(service, cli.Task(makeReports)) }
