package member

import (
	"context"
	"math/rand/v2"
	"net"
	"net/http"
	"time"

	"github.com/quorate/quorate/bench/internal/loop"
	"github.com/quorate/quorate/bench/internal/webshop"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/server"
)

// The systems that serve package webshop at Config.Web.
const (
	// QuorateWebshop has a node in each instance.
	QuorateWebshop = "quorate webshop"
	// PostgresWebshop calls Config.Database.
	PostgresWebshop = "postgres webshop"
)

func openQuorateWebshop(c Config) (member, error) {
	serve := func(ctx context.Context, port net.Listener, n *node.Node) error {
		return server.ServeHandler(ctx, port, webshop.QuorateRoutes(n))
	}
	web := server.Listener{Name: "web", Addr: c.Web, Serve: serve}
	return openServer(webshop.Service, c, awaitCluster, server.Config{Listeners: []server.Listener{web}})
}

// postgresWebshop is an instance of the application on PostgreSQL.
type postgresWebshop struct {
	first  bool
	shop   webshop.Postgres
	server *http.Server
	served chan error
}

func openPostgresWebshop(c Config) (member, error) {
	shop, err := webshop.OpenPostgres(context.Background(), c.Database)
	if err != nil {
		return nil, err
	}
	port, err := net.Listen("tcp", c.Web)
	if err != nil {
		shop.Close()
		return nil, err
	}
	m := postgresWebshop{
		first:  c.ID == 0,
		shop:   shop,
		server: &http.Server{Handler: shop.Routes(), ReadTimeout: time.Minute, WriteTimeout: time.Minute, IdleTimeout: time.Hour},
		served: make(chan error, 1),
	}
	go func() { m.served <- m.server.Serve(port) }()
	return m, nil
}

// leads is true for one instance, because a cluster is not started until it has a leader. The instances are equal.
func (m postgresWebshop) leads() bool { return m.first }

func (postgresWebshop) writer(*rand.Rand, int) loop.Call { return nil }

func (postgresWebshop) refused(error) bool { return false }

func (m postgresWebshop) close() {
	_ = m.server.Close() // no request is running
	<-m.served
	m.shop.Close()
}
