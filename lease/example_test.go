package lease_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/lease"
	"github.com/quorate/quorate/node"
)

// Two processes want one lock. The second gets it when the session of the first ends, with a higher token.
func Example() {
	ctx := context.Background()
	dir, err := os.MkdirTemp("", "lease")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	n, err := node.Open(ctx, quorate.Define("reports", lease.Service), node.Config{Dir: dir, Peer: "127.0.0.1:0", Alone: true})
	if err != nil {
		log.Fatal(err)
	}
	defer n.Close(context.WithoutCancel(ctx))

	first, err := lease.Keep(ctx, n, time.Minute)
	if err != nil {
		log.Fatal(err)
	}
	second, err := lease.Keep(ctx, n, time.Minute)
	if err != nil {
		log.Fatal(err)
	}
	defer second.Close(ctx)

	earlier, err := first.Lock(ctx, "report")
	if err != nil {
		log.Fatal(err)
	}
	_, err = second.TryLock(ctx, "report")
	fmt.Println("held:", errors.Is(err, lease.ErrHeld))

	first.Close(ctx)
	later, err := second.Lock(ctx, "report")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("higher token:", later.Token() > earlier.Token())
	// Output:
	// held: true
	// higher token: true
}
