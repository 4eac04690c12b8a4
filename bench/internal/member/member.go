// Package member runs a node inside a copy of the benchmark program: a member of etcd, or a library
// with its callers in the same process, as in programs that embed it.
//
// The benchmark program talks to the member through pipes, one line of JSON at a time. A Request
// arrives on the standard input, and one or two Events go back through file 3. The member exits
// when its standard input is closed, so it never outlives the benchmark program.
package member

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"time"

	"github.com/quorate/quorate/bench/internal/loop"
	"github.com/quorate/quorate/bench/internal/shop"
)

// command is the first argument of a member.
const command = "run-as-member"

// eventsFile is the file descriptor of the pipe for events.
const eventsFile = 3

// Config is the configuration of a member.
type Config struct {
	// System is "etcd", "dragonboat", "quorate", or a constant of this package, such as QuorateShop.
	System string
	// Dir is the data directory. It exists, and is empty at the first start.
	Dir string
	// ID is the index of this node in Peers.
	ID int
	// Peers contains the addresses for connections between nodes.
	Peers []string
	// Listen is the address on which etcd listens for its peers. It differs from that in Peers
	// behind a link with a delay.
	Listen string `json:",omitempty"`
	// Client is the address for the Go clients of etcd, QuorateBacklog, QuorateRegistry, QuorateOrders, QuorateReleases or QuorateWebshop.
	Client string `json:",omitempty"`
	// HTTP is the address of the HTTP API of QuorateOrders, QuorateReleases or QuorateWebshop.
	HTTP string `json:",omitempty"`
	// Web is the address of the application of QuorateWebshop or PostgresWebshop.
	Web string `json:",omitempty"`
	// Database is the URL of the primary for PostgresWebshop.
	Database string `json:",omitempty"`
}

// Request is a request to a member. One field is set.
type Request struct {
	// Leads asks whether this node is the leader.
	Leads bool `json:",omitempty"`
	// Load starts callers in this process.
	Load *Load `json:",omitempty"`
	// Digest asks a node that runs the shop for the digest of its state.
	Digest bool `json:",omitempty"`
	// Flush makes a node of Quorate catch up with its leader, and write its memtables to disk.
	Flush bool `json:",omitempty"`
	// Profile ends the CPU profile, if one is being written. Unless it is empty, the next one begins in that file.
	Profile *string `json:",omitempty"`
}

// Load describes callers that write to random keys.
type Load struct {
	// Command is set for a node that runs the shop. Other nodes get values of 8 bytes.
	Command          shop.Command `json:",omitempty"`
	Callers          int
	Warmup, Duration time.Duration
	Keys             int
}

// Event is a message from a member.
type Event struct {
	// Ready is sent once, when the node is ready.
	Ready bool `json:",omitempty"`
	// Leads is the answer to Request.Leads.
	Leads bool `json:",omitempty"`
	// Digest is the answer to Request.Digest.
	Digest string `json:",omitempty"`
	// Began means that the measured window of a load has opened.
	Began bool `json:",omitempty"`
	// Result is the result of a load.
	Result *loop.Result `json:",omitempty"`
	// Error is the error of a request.
	Error string `json:",omitempty"`
}

// member is a running node of a system.
type member interface {
	leads() bool
	// writer returns the call of one caller, which uses its own random source.
	writer(random *rand.Rand, keys int) loop.Call
	// refused reports whether an error means that the system is overloaded.
	refused(error) bool
	close()
}

// systems returns a function for each system that opens a node.
func systems() map[string]func(Config) (member, error) {
	return map[string]func(Config) (member, error){
		"etcd":          openEtcd,
		Bare:            openBare,
		BareRaft:        openBare,
		"dragonboat":    openDragonboat,
		"quorate":       openQuorate,
		QuorateShop:     openQuorateShop,
		DragonboatShop:  openDragonboatShop,
		QuorateRegistry: openQuorateRegistry,
		QuorateOrders:   openQuorateOrders,
		QuorateBacklog:  openQuorateBacklog,
		QuorateReleases: openQuorateRelease,
		QuorateWebshop:  openQuorateWebshop,
		PostgresWebshop: openPostgresWebshop,
	}
}

// Args returns the arguments that start a member, if main calls Main.
func Args(config Config) []string {
	line, err := json.Marshal(config)
	if err != nil {
		panic(err) // cannot happen: strings and numbers only
	}
	return []string{command, string(line)}
}

// Main runs the member that the command line describes and returns the exit status. It returns
// false if the process is not a member.
func Main() (status int, member bool) {
	if len(os.Args) != 3 || os.Args[1] != command {
		return 0, false
	}
	var config Config
	err := json.Unmarshal([]byte(os.Args[2]), &config)
	if err == nil {
		err = serve(config, os.Stdin, os.NewFile(eventsFile, "events"))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1, true
	}
	return 0, true
}

func serve(config Config, requests io.Reader, events io.Writer) error {
	open, ok := systems()[config.System]
	if !ok {
		return fmt.Errorf("unknown system %q", config.System)
	}
	n, err := open(config)
	if err != nil {
		return fmt.Errorf("open a node of %s: %w", config.System, err)
	}
	defer n.close()
	say := json.NewEncoder(events)
	if err := say.Encode(Event{Ready: true}); err != nil {
		return fmt.Errorf("send the ready event: %w", err)
	}
	lines := json.NewDecoder(bufio.NewReader(requests))
	for {
		var request Request
		if err := lines.Decode(&request); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return fmt.Errorf("read a request: %w", err)
		}
		if err := say.Encode(answer(n, request, say)); err != nil {
			return fmt.Errorf("answer a request: %w", err)
		}
	}
}

func answer(n member, request Request, say *json.Encoder) Event {
	switch {
	case request.Digest:
		return digest(n)
	case request.Flush:
		return outcome(flush(n))
	case request.Profile != nil:
		return outcome(switchProfile(*request.Profile))
	case request.Load == nil:
		return Event{Leads: n.leads()}
	}
	result, err := runLoad(n, request.Load, func() {
		_ = say.Encode(Event{Began: true}) // if this fails, so does sending the result
	})
	if err != nil {
		return Event{Error: err.Error()}
	}
	return Event{Result: &result}
}

// outcome returns the answer to a request that has no result.
func outcome(err error) Event {
	if err != nil {
		return Event{Error: err.Error()}
	}
	return Event{}
}

func runLoad(n member, load *Load, began func()) (loop.Result, error) {
	plan := loop.Plan{Callers: load.Callers, Warmup: load.Warmup, Duration: load.Duration, Began: began}
	if load.Command != "" {
		return runShop(n, load, plan)
	}
	plan.Refused = n.refused
	plan.Open = func(int) (loop.Call, func(), error) {
		return n.writer(rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())), load.Keys), nil, nil
	}
	return loop.Run(context.Background(), plan)
}

// value is the value of every write.
const value = "12345678"

// key returns a random key as redis-benchmark writes k:__rand_int__, with 12 digits.
func key(random *rand.Rand, keys int) string {
	text := []byte("k:000000000000")
	for i, n := len(text)-1, random.IntN(keys); n > 0; i, n = i-1, n/10 {
		text[i] += byte(n % 10)
	}
	return string(text)
}
