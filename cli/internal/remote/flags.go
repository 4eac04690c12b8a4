package remote

import (
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/cli/internal/settings"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/redis/multidb"
	"github.com/quorate/quorate/internal/sys/dial"
)

// Flags is the flags of commands that call a node.
type Flags struct {
	program string // for advice on how to start a node
	Service *quorate.Service
	network *dial.Dialer
	Connect ConnectFunc // through network
	Addrs   []string
	Timeout time.Duration
	ID      string
	IDName  string // of the flag, without dashes
	Stale   settings.PositiveDuration
	waitFor settings.PositiveDuration
	Output  settings.Choice
	// Database is that of package kv.
	Database int
	// HTTPAddrs replaces the HTTP addresses that the members advertise.
	HTTPAddrs []string
	// cluster is shared by the copies of the flags.
	cluster *knownCluster
	Credentials
}

// NewFlags returns the flags for a service. program is its name as the user types it.
func NewFlags(program string, service *quorate.Service, network *dial.Dialer) *Flags {
	return &Flags{program: program, Service: service, network: network, Connect: network.Dial, cluster: new(knownCluster), IDName: "id"}
}

// AddTo adds the flags that all these commands have.
func (r *Flags) AddTo(cmd *cobra.Command) {
	r.Output = settings.OneOf(screen.Table, screen.Table, screen.JSON, screen.Raw)
	flags := cmd.Flags()
	flags.StringSliceVar(&r.Addrs, "addr", []string{settings.DefaultRESP}, "Redis addresses of nodes, tried in order")
	flags.DurationVar(&r.Timeout, "timeout", 5*time.Second, "total time limit across all addresses")
	flags.VarP(&r.Output, "output", "o", "output format; raw prints only the bytes of the value")
	r.Credentials.addTo(cmd)
}

// IDFlag adds the flag of commands that write.
func (r *Flags) IDFlag(cmd *cobra.Command) {
	cmd.Flags().StringVar(&r.ID, "id", "", "call id: calls with the same id within an hour take effect once (default: random)")
}

// StaleFlag adds the flag of commands that only read.
func (r *Flags) StaleFlag(cmd *cobra.Command) {
	cmd.Flags().Var(&r.Stale, "stale", "maximum age of a stale read, which a node can serve without contacting the others")
}

// WaitFlag adds the flag of operations, after their arguments: one of those keeps the name wait.
func (r *Flags) WaitFlag(cmd *cobra.Command) {
	settings.AddYieldingFlag(cmd, &r.waitFor, "wait", "", "wait up to this long while the operation is blocked")
}

// DatabaseFlag adds the flag that selects a database, if the service has several.
func (r *Flags) DatabaseFlag(cmd *cobra.Command, usage string) {
	if multidb.DatabasesOf(r.Service) > 1 {
		settings.AddYieldingFlag(cmd, (*databaseNumber)(&r.Database), "db", "", usage)
	}
}

// databaseNumber is a flag that names a database of package kv.
type databaseNumber int

// String implements pflag.Value.
func (d *databaseNumber) String() string { return strconv.Itoa(int(*d)) }

// Set implements pflag.Value.
func (d *databaseNumber) Set(text string) error {
	n, err := strconv.Atoi(text)
	if err != nil || n < 0 || n >= acl.Databases {
		return fmt.Errorf("must be a number from 0 to %d", acl.Databases-1)
	}
	*d = databaseNumber(n)
	return nil
}

// Type implements pflag.Value.
func (d *databaseNumber) Type() string { return "number" }

// Check returns an error for invalid flags, and reads the files that they name.
func (r *Flags) Check() (err error) {
	if len(r.Addrs) == 0 {
		return failure.Usage("--addr is empty")
	}
	for i, text := range r.Addrs {
		if r.Addrs[i], err = settings.NodeAddress(text); err != nil {
			return failure.Usage("%v", err)
		}
	}
	if r.Timeout <= 0 {
		return failure.Usage("--timeout is %v: must be positive", r.Timeout)
	}
	if wait := time.Duration(r.waitFor); wait > quorate.WaitMax {
		return failure.Usage("--wait is %v: must be at most %v", wait, quorate.WaitMax)
	}
	if err := checkID(r.ID); err != nil {
		return err
	}
	if err := r.Credentials.read(); err != nil {
		return err
	}
	if err := r.checkHTTPAddrs(); err != nil {
		return err
	}
	return nil
}

// checkID returns an error for an id that an HTTP header or a terminal would change.
func checkID(id string) error {
	if len(id) > quorate.CallIDBytesMax {
		return failure.Usage("a call id of %d bytes is over the limit of %d", len(id), quorate.CallIDBytesMax)
	}
	for _, c := range []byte(id) {
		if c <= ' ' || c > '~' {
			return failure.Usage("the call id %q has characters other than printable ASCII without spaces", id)
		}
	}
	return nil
}

// DefaultTimeout changes the default of --timeout, after AddTo.
func (r *Flags) DefaultTimeout(cmd *cobra.Command, timeout time.Duration) {
	r.Timeout = timeout
	cmd.Flags().Lookup("timeout").DefValue = timeout.String()
}
