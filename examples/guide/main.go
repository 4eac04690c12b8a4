// Command guide is the ticket service of docs/tutorial.md.
package main

import (
	"github.com/quorate/quorate/cli"
	"github.com/quorate/quorate/examples/guide/queue"
)

func main() { cli.Main(queue.Service) }
