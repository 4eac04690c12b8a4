// Command reference serves int64 values under int64 keys: gin answers the requests, and an embedded
// Quorate node replicates the state through hashicorp/raft.
package main

import (
	"context"
	"flag"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/gin-gonic/gin"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/server"
)

func main() {
	addr := flag.String("http", "127.0.0.1:8080", "address of the HTTP API")
	peer := flag.String("peer", "127.0.0.1:8081", "address for connections between nodes")
	dir := flag.String("data", "reference-data", "data directory")
	join := flag.String("join", "", "comma-separated peer addresses of all nodes; empty for a single node")
	hosts := flag.String("hosts", "", "comma-separated host names of the HTTP API, besides those in the addresses")
	flag.Parse()
	config := server.Config{
		Node:      node.Config{Dir: *dir, Peer: *peer, Alone: *join == ""},
		Listeners: []server.Listener{{Name: "gin", Addr: *addr, Serve: serve}},
		Hosts:     strings.Split(*hosts, ","),
		Insecure:  true, // like the demo, it has no login on any address
	}
	if *join != "" {
		config.Node.Join = strings.Split(*join, ",")
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := server.Run(ctx, service, config); err != nil {
		log.Fatal(err)
	}
}

// serve answers requests until the server stops, after a signal or because the node has failed.
func serve(ctx context.Context, port net.Listener, db *node.Node) error {
	return server.ServeHandler(ctx, port, newRouter(db))
}

// newRouter returns the HTTP API of a node.
func newRouter(db quorate.Executor) *gin.Engine {
	mux := http.NewServeMux()
	routes := httpapi.NewRoutes(mux, db)
	httpapi.Handle(routes, "POST /put", anyone[Put])
	httpapi.Handle(routes, "POST /get", anyone[Get])
	httpapi.Handle(routes, "POST /delete", anyone[Delete])
	httpapi.Handle(routes, "POST /inc", anyone[Inc])

	router := gin.New()
	router.Use(gin.Recovery())
	router.Any("/*path", gin.WrapH(mux))
	return router
}

// anyone takes the place of a login. All clients are one caller, so they share one space of idempotency keys.
func anyone[Op any](*http.Request, *Op) (caller string, err error) { return "anyone", nil }
