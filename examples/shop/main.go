// Command shop is the service of docs/build/rules.md: a check, three schedules and an outbox.
package main

import (
	"context"
	"fmt"

	"github.com/quorate/quorate/cli"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/outbox"
)

func main() {
	cli.Main(service, cli.Task(func(ctx context.Context, n *node.Node) error {
		return mail.Deliver(ctx, n, func(ctx context.Context, m outbox.Message[Mail]) error {
			_, err := fmt.Println(m.ID, m.Body.To, m.Body.Subject) // call your provider here, with ctx
			return err
		})
	}))
}
