// Command groups estimates what several raft groups in one process would bring. It has two parts:
//
//   - A prototype: one, two and four independent clusters of three nodes in this process, with real sockets and files.
//     Each key belongs to one of them. It shows what groups bring and cost on this machine.
//   - A simulation of the leader's machine with 4, 16 and 64 cores, with costs from profiles (model.go).
//
// It prints both as tables, in about two minutes. docs/decisions/0038-one-raft-group.md draws the conclusions.
//
//	go -C bench run ./groups
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"time"

	"github.com/quorate/quorate/bench/internal/report"
)

// groupCounts are the numbers of groups that are compared.
var groupCounts = []int{1, 2, 4}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	var page strings.Builder
	table, err := prototype(ctx, 5, time.Second)
	if err != nil {
		fmt.Fprintln(os.Stderr, "groups:", err)
		os.Exit(1)
	}
	report.Table(&page, table)
	page.WriteString("\n")
	report.Table(&page, simulation())
	fmt.Print(page.String())
}
