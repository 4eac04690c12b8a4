package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"

	"github.com/quorate/quorate/internal/test/procs"
)

// network gives each node a network namespace with two links. The kernel can limit the link to the other nodes, and
// never limits the link to this program:
//
//	node N   peers  10.0.0.N  ───  peerN, on the bridge     this program
//	         client 10.0.N.2  ───  clientN 10.0.N.1
type network struct {
	// holders has a process for each node, which keeps the namespace while the node restarts.
	holders []*procs.Process
}

// The scripts for one node. $1 is its number, $2 the process id of its holder, and $3 a rate. All links of this
// program are in group 1.
const (
	connectScript = `
until [ "$(readlink /proc/$2/ns/net)" != "$(readlink /proc/self/ns/net)" ]; do sleep 0.01; done
ip link add name peer$1 group 1 master peers up type veth peer name peers netns $2
ip link add name client$1 group 1 up type veth peer name client netns $2
ip address add 10.0.$1.1/24 dev client$1
nsenter -n -t $2 ip -batch - <<END
address add 10.0.0.$1/24 dev peers
address add 10.0.$1.2/24 dev client
link set dev peers up
link set dev client up
link set dev lo up
END`
	limitScript = `
tc qdisc replace dev peer$1 root tbf rate $3mbit burst $(($3 + 4))k latency 50ms
nsenter -n -t $2 tc qdisc replace dev peers root tbf rate $3mbit burst $(($3 + 4))k latency 50ms`
)

// checkIsolated returns an error unless this program has a network namespace of its own, so that it cannot disturb the
// network of the machine. No cluster with Conditions.Namespaces may be running.
func checkIsolated(ctx context.Context) error {
	links, err := net.Interfaces()
	if err != nil {
		return fmt.Errorf("list network interfaces: %w", err)
	}
	for _, link := range links {
		if link.Flags&(net.FlagUp|net.FlagLoopback) == net.FlagUp {
			return fmt.Errorf("%w outside an empty network namespace: use go run -exec 'unshare -rn'", errors.ErrUnsupported)
		}
	}
	return nil
}

// connect creates the namespaces of the nodes. It returns their addresses for RESP, then for HTTP, then for peers.
func (c *Cluster) connect(ctx context.Context) ([]string, error) {
	if err := checkIsolated(ctx); err != nil {
		return nil, err
	}
	c.network = new(network)
	c.delays = append(c.delays, c.network)
	if err := shell(ctx, "ip link add name peers group 1 up type bridge"); err != nil {
		return nil, err
	}
	addrs := make([]string, 3*Size)
	for i := range Size {
		holder := c.newProcess(i, "unshare", "-n", "sleep", "infinity")
		if err := holder.Start(); err != nil {
			return nil, err
		}
		c.network.holders = append(c.network.holders, holder)
		if err := shell(ctx, connectScript, i+1, holder.PID()); err != nil {
			return nil, err
		}
		for kind, format := range []string{"10.0.%d.2:7300", "10.0.%d.2:7301", "10.0.0.%d:7302"} {
			addrs[kind*Size+i] = fmt.Sprintf(format, i+1)
		}
	}
	return addrs, nil
}

// enter makes the process of a Quorate node start in the node's namespace.
func (n *network) enter(node int, p *procs.Process) {
	p.Args = append([]string{"-n", "-t", fmt.Sprint(n.holders[node].PID()), p.Path}, p.Args...)
	p.Path, p.Args = "nsenter", append(p.Args, "--insecure")
}

// LimitLinks limits what each node sends to its peers, and what it receives from them, to a rate in Mbit/s. It
// requires Conditions.Namespaces.
func (c *Cluster) LimitLinks(ctx context.Context, mbits int) error {
	var errs []error
	for i, holder := range c.network.holders {
		errs = append(errs, shell(ctx, limitScript, i+1, holder.PID(), mbits))
	}
	return errors.Join(errs...)
}

// Close removes the links and the namespaces.
func (n *network) Close() error {
	errs := []error{shell(context.Background(), "ip link delete group 1")}
	for _, holder := range n.holders {
		errs = append(errs, holder.Kill())
	}
	return errors.Join(errs...)
}

func shell(ctx context.Context, script string, numbers ...int) error {
	args := []string{"-ec", script, "sh"}
	for _, number := range numbers {
		args = append(args, fmt.Sprint(number))
	}
	if out, err := procs.Command(ctx, "sh", args...).CombinedOutput(); err != nil {
		return fmt.Errorf("configure the network: %w: %s", err, out)
	}
	return nil
}
