package remote

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"

	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/internal/base/lineage"
	"github.com/quorate/quorate/internal/calls/nodeinfo"
	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/internal/sys/dial"
	"github.com/quorate/quorate/node"
)

// An address is no identity: behind a tunnel, the address that a member advertises may belong to a local node, and an
// address may change hands while a command runs. So a command stays with the cluster that answers first, and identifies
// the server on each later connection before it sends anything else there.

// knownCluster is the cluster of a command.
type knownCluster struct {
	// mu guards id, which is empty until a node has named its cluster.
	mu sync.Mutex
	id string
}

func (k *knownCluster) get() string {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.id
}

// admit checks the answer of a node to QUORATE CLUSTER. It follows a recovery, after which the answer lists the former id.
// It does not follow a restore, which may be a rehearsal beside the original.
func (k *knownCluster) admit(addr string, fields []resp.Value) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	named := ""
	var descent nodeinfo.Descent
	var history lineage.History
	for i, field := range fields {
		if i == 0 {
			named = field.Text()
		}
		descent.ReadField(field.Text())
		history.Recovered = append(history.Recovered, field.Text()) // no other field looks like a cluster id
	}
	history.Ancestors = descent.Ancestors
	if k.id != "" && named != k.id && !history.IsRecoveryOf(k.id) {
		return strangerError(fmt.Sprintf("%s is in cluster %.64q, but this command began with cluster %s: check --addr, and run the command again", addr, named, k.id))
	}
	k.id = named
	return nil
}

// strangerError says that a server is not the one that the command means. Another attempt there does not help.
type strangerError string

// Error implements error.
func (e strangerError) Error() string { return string(e) }

// identifyRESP logs in on a new connection to a Redis port, and checks the cluster.
func (r *Flags) identifyRESP(ctx context.Context, wire net.Conn, addr string) error {
	user, password := r.Login()
	if id := r.cluster.get(); id != "" && password != "" && r.TLS == nil && !r.network.IsConfirmed(addr, wire) {
		// A remembered address may belong to another server, which must not get the password.
		answer, _, err := exchange(wire, nil, resp.AppendCall(nil, "QUORATE", []byte("BELONGS-TO"), []byte(id)))
		if err == nil && answer.Text() != id {
			err = r.network.Confirm(ctx, addr, wire)
		}
		if err != nil {
			return err
		}
	}
	answer, loggedIn, err := exchange(wire, resp.AppendAuth(nil, user, password), resp.AppendCall(nil, "QUORATE", []byte("CLUSTER")))
	switch {
	case err != nil:
		return err
	case !answer.IsError():
		return r.cluster.admit(addr, answer.List())
	case loggedIn && answer.Prefix() == "TRYAGAIN" && r.cluster.get() == "": // the node has no cluster, but it has a status
		return nil
	}
	return &Refusal{addr, answer}
}

// keepCluster returns the dial function for a Go client. Such a client stays with its first cluster, but does not know
// which cluster the command has used before.
func (r *Flags) keepCluster(connect ConnectFunc) ConnectFunc {
	if r.cluster.get() == "" {
		return connect
	}
	return func(ctx context.Context, addr string) (net.Conn, error) {
		wire, err := connect(ctx, addr)
		if err != nil {
			return nil, err
		}
		ctx, cancel := context.WithTimeout(ctx, dial.TimeoutOf(ctx))
		defer cancel()
		defer context.AfterFunc(ctx, func() { _ = wire.Close() })()
		if err := r.identifyRESP(ctx, wire, addr); err != nil {
			r.network.Avoid(addr, wire)
			_ = wire.Close() // the error says more
			return nil, err
		}
		return wire, nil
	}
}

// identifyHTTP checks that the server on a connection is a member, or any node of the cluster if the member has no id.
// confirm is dial.Dialer.Confirm for that connection.
func (r *Flags) identifyHTTP(ctx context.Context, conn *http.ClientConn, m node.Member, confirm func() error) error {
	cluster := r.cluster.get()
	if cluster == "" && m.ID == "" {
		return nil
	}
	// The first question has no password. A node of another cluster says so without a login.
	code, found, err := r.askIdentity(ctx, conn, m, false)
	if code == http.StatusUnauthorized {
		if found.Cluster == "" && r.TLS == nil { // any server may have a remembered address
			if err := confirm(); err != nil {
				return err
			}
		}
		code, found, err = r.askIdentity(ctx, conn, m, true)
	}
	switch {
	case err != nil:
		return fmt.Errorf("ask %s for its status: %w", m.HTTP, err)
	case code == http.StatusMisdirectedRequest, cluster != "" && found.Cluster != "" && found.Cluster != cluster:
		return strangerError(m.HTTP + " belongs to another cluster than the node at --addr")
	case m.ID != "" && found.ID != "" && found.ID != m.ID:
		return strangerError(fmt.Sprintf("%s belongs to the node %.64q, not to %s", m.HTTP, found.Name, screen.Escape(m.Name)))
	case found.Cluster != "", m.ID != "" && found.ID == m.ID:
		return nil
	case code >= http.StatusInternalServerError:
		return fmt.Errorf("%s answers: %.200s", m.HTTP, screen.Escape(cmp.Or(found.Error, http.StatusText(code))))
	}
	return strangerError(fmt.Sprintf("%s does not name its cluster: %.200s", m.HTTP, screen.Escape(cmp.Or(found.Error, http.StatusText(code)))))
}

// identity is what a server tells about itself. Each field may be empty.
type identity struct{ Cluster, ID, Name, Error string }

// askIdentity reads the status of a server.
func (r *Flags) askIdentity(ctx context.Context, conn *http.ClientConn, m node.Member, withLogin bool) (code int, found identity, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, r.MemberURL(m, "/v1/status"), nil)
	if err != nil {
		return 0, found, err
	}
	request.Header.Set("Quorate-Timeout", "100ms") // the node need not wait for silent members
	r.nameCluster(request)
	if withLogin {
		r.logIn(request)
	}
	response, err := conn.RoundTrip(request)
	if err != nil {
		return 0, found, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, answerBytesMax))
	_ = json.Unmarshal(body, &found)                                                   // any other answer names no cluster
	found.Cluster = cmp.Or(found.Cluster, response.Header.Get(nodeinfo.ClusterHeader)) // a program may serve no status
	return response.StatusCode, found, err
}
