package cli

import (
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/redis/multidb"
	"github.com/quorate/quorate/internal/sys/dial"
)

// clientFlags is the flags of commands that call a node.
type clientFlags struct {
	program string // for advice on how to start a node
	service *quorate.Service
	network *dial.Dialer
	connect connectFunc // through network
	addrs   []string
	timeout time.Duration
	id      string
	idName  string // of the flag, without dashes
	stale   positiveDuration
	waitFor positiveDuration
	output  choice
	// database is that of package kv.
	database int
	// httpAddrs replaces the HTTP addresses that the members advertise.
	httpAddrs []string
	// cluster is shared by the copies of the flags.
	cluster *knownCluster
	credentials
}

// newFlags returns the flags for a service. program is its name as the user types it.
func newFlags(program string, service *quorate.Service, network *dial.Dialer) *clientFlags {
	return &clientFlags{program: program, service: service, network: network, connect: network.Dial, cluster: new(knownCluster), idName: "id"}
}

// addTo adds the flags that all these commands have.
func (r *clientFlags) addTo(cmd *cobra.Command) {
	r.output = oneOf(outputTable, outputTable, outputJSON, outputRaw)
	flags := cmd.Flags()
	flags.StringSliceVar(&r.addrs, "addr", []string{defaultRESP}, "Redis addresses of nodes, tried in order")
	flags.DurationVar(&r.timeout, "timeout", 5*time.Second, "total time limit across all addresses")
	flags.VarP(&r.output, "output", "o", "output format; raw prints only the bytes of the value")
	r.credentials.addTo(cmd)
}

// idFlag adds the flag of commands that write.
func (r *clientFlags) idFlag(cmd *cobra.Command) {
	cmd.Flags().StringVar(&r.id, "id", "", "call id: calls with the same id within an hour take effect once (default: random)")
}

// staleFlag adds the flag of commands that only read.
func (r *clientFlags) staleFlag(cmd *cobra.Command) {
	cmd.Flags().Var(&r.stale, "stale", "maximum age of a stale read, which a node can serve without contacting the others")
}

// waitFlag adds the flag of operations, after their arguments: one of those keeps the name wait.
func (r *clientFlags) waitFlag(cmd *cobra.Command) {
	addYieldingFlag(cmd, &r.waitFor, "wait", "", "wait up to this long while the operation is blocked")
}

// databaseFlag adds the flag that selects a database, if the service has several.
func (r *clientFlags) databaseFlag(cmd *cobra.Command, usage string) {
	if multidb.DatabasesOf(r.service) > 1 {
		addYieldingFlag(cmd, (*databaseNumber)(&r.database), "db", "", usage)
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

// check returns an error for invalid flags, and reads the files that they name.
func (r *clientFlags) check() (err error) {
	if len(r.addrs) == 0 {
		return usage("--addr is empty")
	}
	for i, text := range r.addrs {
		if r.addrs[i], err = nodeAddress(text); err != nil {
			return usage("%v", err)
		}
	}
	if r.timeout <= 0 {
		return usage("--timeout is %v: must be positive", r.timeout)
	}
	if wait := time.Duration(r.waitFor); wait > quorate.WaitMax {
		return usage("--wait is %v: must be at most %v", wait, quorate.WaitMax)
	}
	if err := checkID(r.id); err != nil {
		return err
	}
	if err := r.credentials.read(); err != nil {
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
		return usage("a call id of %d bytes is over the limit of %d", len(id), quorate.CallIDBytesMax)
	}
	for _, c := range []byte(id) {
		if c <= ' ' || c > '~' {
			return usage("the call id %q has characters other than printable ASCII without spaces", id)
		}
	}
	return nil
}

// defaultTimeout changes the default of --timeout, after addTo.
func (r *clientFlags) defaultTimeout(cmd *cobra.Command, timeout time.Duration) {
	r.timeout = timeout
	cmd.Flags().Lookup("timeout").DefValue = timeout.String()
}
