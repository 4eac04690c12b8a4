package server

import (
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/backup"
	"github.com/quorate/quorate/internal/sys/ports"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/pki"
	"github.com/quorate/quorate/respapi"
	"github.com/quorate/quorate/web"
)

// Config configures a Server. Only Node is required.
type Config struct {
	// Node configures the node. Its AlsoPlain applies to all ports, and admits clients without a login. Its HTTP
	// and RESP, the addresses advertised to clients, default to the addresses of the ports below. The address of
	// each Listener is added to its Addrs, unless the name is already there.
	Node node.Config
	// Log receives the log of all parts. A slow handler blocks none of them: see node.Config.Log. Default: Node.Log,
	// or else slog.Default().
	Log *slog.Logger
	// LogLevel is the level of the handler of Log. If it is set, administrators can change it through /v1/log/level.
	LogLevel *slog.LevelVar
	// Metrics, if set, is where the node's metrics are registered while Run runs. /metrics serves them whether or
	// not it is set. Servers that share a registry need a label each: see prometheus.WrapRegistererWith.
	Metrics prometheus.Registerer

	// HTTP is the address (host and port) of the HTTP API, the dashboard and /metrics. Default: no port;
	// see Server.ServeHTTP.
	HTTP string
	// Hosts lists additional names at which clients reach this node, such as the name of a proxy. The names
	// in the addresses and the name of the machine are included. HTTP and Server.ServeHTTP refuse other
	// names. See httpapi.Config.Hosts.
	Hosts []string
	// TrustedOrigins lists the other origins whose pages may write through ServeHandler, such as "https://app.example.com" for
	// a front end, or the origin of a login that posts a form to its callback. It adds no CORS headers, and does not apply to
	// the port HTTP. See also WithTrusted.
	TrustedOrigins []string
	// RESP is the address of the Redis protocol, which the Go client and the command line use. Default: no port.
	RESP string
	// Redis adds Redis commands to the service, such as redis.Table of package kv/redis.
	Redis respapi.Table
	// RESPMaxClients limits the connections to RESP. Default: 10,000.
	RESPMaxClients int
	// CommandLine returns the shell commands that reach the Redis port at an address. They are shown in the
	// dashboard and in the recovery hint. Default: the dashboard shows curl.
	CommandLine func(resp string) *web.CommandLine

	// Secret is the secret of the cluster. With it, all ports use TLS and both APIs require a login. It is the
	// default of Node.PeerTLS.
	Secret *pki.Secret
	// Anonymous admits clients without a login as the default user, even if there is a Secret.
	Anonymous bool
	// Password is an additional password for the default user. With it, both APIs require a login.
	Password string
	// Certificate is the certificate of the client ports, from your own PKI. Default: a certificate derived
	// from Secret.
	Certificate *pki.Files
	// TLS is an alternative to Certificate, for certificates that are not in files.
	TLS *tls.Config
	// Insecure allows other machines to reach ports that require no login. Without it, the ports of the APIs must
	// be on loopback unless there is a Secret or a Password, the peer port unless it has TLS, and a Listener
	// unless it has Authenticates.
	Insecure bool

	// Backups schedules backups if it has a Store. The node then keeps its log for at least backup.LogRetention.
	Backups backup.Schedule

	// Wrap returns a wrapper around all calls of operations that arrive through HTTP and the Redis protocol, and so from the
	// Go client, the command line and the dashboard. It is called each time the node has started. The wrapper sees a call
	// on the node that receives it, and not again on the leader. It does not see administration, such as changes of users
	// and members, backups and pages of tables, or the calls of Tasks, Listeners and Server.Execute.
	Wrap func(next quorate.Executor) quorate.Executor

	// Tasks run beside the node.
	Tasks []Task
	// Listeners lists ports for your own protocols.
	Listeners []Listener
	// OnStart is called each time the node has started, with the addresses of the open ports by their names: "http",
	// "resp" and the name of each listener. The node may have no leader yet. The server waits for OnStart to return
	// before it answers requests, and before Server.Node returns.
	OnStart func(n *node.Node, addrs map[string]string)
	// OnRestart is called with an error that wraps node.ErrRestart, before the server starts the node again. A node with a
	// damaged log does not start until the other members have a sound majority; it then causes a call every few seconds.
	OnRestart func(cause error)
}

// check returns an error for settings that neither the node nor the scheduler checks.
func (c *Config) check() error {
	switch {
	case c.Certificate != nil && c.TLS != nil:
		return errors.New("set Certificate or TLS, not both")
	case c.RESPMaxClients < 0:
		return fmt.Errorf("RESPMaxClients is %d: it must not be negative", c.RESPMaxClients)
	case c.Backups.Store == nil && (c.Backups.Every != 0 || c.Backups.Keep != 0):
		return errors.New("the schedule in Backups has no Store")
	}
	for i, task := range c.Tasks {
		if task == nil {
			return fmt.Errorf("task %d is nil", i+1)
		}
	}
	if err := checkListeners(c.Listeners, c.Node); err != nil {
		return err
	}
	for _, port := range c.clientPorts() {
		if _, _, err := net.SplitHostPort(port.Addr); port.Addr != "" && err != nil {
			return fmt.Errorf("the %s address: %w", port.Name, err)
		}
	}
	return nil
}

// apiPorts returns the ports of the APIs.
func (c *Config) apiPorts() []ports.Port {
	return []ports.Port{{Name: ports.HTTP, Addr: c.HTTP}, {Name: ports.RESP, Addr: c.RESP}}
}

// clientPorts returns the ports other than the peer port.
func (c *Config) clientPorts() []ports.Port {
	all := c.apiPorts()
	for _, l := range c.Listeners {
		all = append(all, ports.Port{Name: l.Name, Addr: l.Addr})
	}
	return all
}

// hosts returns the host names in the configuration. All of them are of this cluster.
func (c *Config) hosts() []string {
	addrs := append([]string{c.Node.Advertise, c.Node.Peer, c.Node.HTTP, c.Node.RESP}, c.Node.Join...)
	for _, port := range c.clientPorts() {
		addrs = append(addrs, port.Addr)
	}
	hosts := slices.Clone(c.Hosts)
	for _, addr := range addrs {
		if host, _, err := net.SplitHostPort(addr); err == nil && host != "" {
			hosts = append(hosts, host)
		}
	}
	if name, err := os.Hostname(); err == nil {
		hosts = append(hosts, name)
	}
	return hosts
}

// reachable returns the address at which clients reach a listener that was opened at an address;
// "" if there is none.
func (c *Config) reachable(at string, listener net.Listener) string {
	if listener == nil {
		return ""
	}
	_, port, _ := net.SplitHostPort(listener.Addr().String())
	for _, addr := range []string{at, c.Node.Advertise, c.Node.Peer} {
		if host, _, _ := net.SplitHostPort(addr); !ports.IsWildcard(host) {
			return net.JoinHostPort(host, port)
		}
	}
	host, err := os.Hostname()
	if err != nil {
		return ""
	}
	return net.JoinHostPort(host, port)
}
