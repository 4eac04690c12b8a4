// Package office embeds the ticket service in a program that has its own web server.
package office

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/auth"
	"github.com/quorate/quorate/client"
	"github.com/quorate/quorate/examples/guide/queue"
	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/server"
)

// Run runs a node and the web pages of the office until ctx ends or the node fails.
func Run(ctx context.Context, web net.Listener, config server.Config) error {
	s, err := server.New(queue.Service, config)
	if err != nil {
		return err
	}
	mux := http.NewServeMux()
	mux.HandleFunc("POST /visa", func(w http.ResponseWriter, r *http.Request) { visa(w, r, s) })
	// Without a timeout, a stalled request would block Shutdown forever.
	pages := &http.Server{Handler: httpapi.CheckHost(mux, config.Hosts...), ReadTimeout: 10 * time.Second}
	go pages.Serve(web)
	defer pages.Shutdown(context.WithoutCancel(ctx))
	return s.Run(ctx)
}

// visa takes a ticket for the person in the form.
func visa(w http.ResponseWriter, r *http.Request, db quorate.DB) {
	name := r.FormValue("name") // an application with logins takes it from the login
	id := httpapi.CallID(r, name)
	number, err := quorate.Do(r.Context(), db, queue.Take{Queue: "visa", Name: name}, quorate.Once(id))
	switch {
	case err == nil:
		fmt.Fprintf(w, "ticket %d\n", number)
	case quorate.OutcomeUnknown(err):
		http.Error(w, "you may have a ticket: check the queue", http.StatusGatewayTimeout)
	default:
		http.Error(w, "you did not get a ticket: "+err.Error(), http.StatusServiceUnavailable)
	}
}

// MountForStaff serves the node's API and dashboard under /api/, only to requests that isStaff accepts.
func MountForStaff(mux *http.ServeMux, s *server.Server, isStaff func(*http.Request) bool) {
	api := http.StripPrefix("/api", s)
	mux.HandleFunc("/api/", func(w http.ResponseWriter, r *http.Request) {
		if !isStaff(r) {
			http.Error(w, "for staff only", http.StatusForbidden)
			return
		}
		api.ServeHTTP(w, r.WithContext(auth.As(r.Context(), "default"))) // this user has all rights
	})
}

// CallNext calls the next person from another process. addrs are the Redis addresses of the nodes.
// A retry with the same id returns the same person, even after a restart.
func CallNext(ctx context.Context, id quorate.CallID, addrs ...string) (queue.Person, error) {
	c, err := client.Dial(queue.Service, addrs...)
	if err != nil {
		return queue.Person{}, err
	}
	defer c.Close()
	called, err := quorate.Do(ctx, c, queue.Next{Queue: "visa"}, quorate.Once(id))
	if quorate.CodeOf(err) == queue.Empty {
		return queue.Person{}, nil // no one to call
	}
	return called, err
}

// Transfer moves the next person of a queue to another queue, in one transaction.
func Transfer(ctx context.Context, db quorate.DB, from, to string) (number int64, err error) {
	err = db.Update(ctx, func(tx *quorate.Tx) error {
		next, err := quorate.DoIn(tx, queue.Next{Queue: from})
		if err != nil {
			return err // Update undoes all writes and returns err
		}
		number, err = quorate.DoIn(tx, queue.Take{Queue: to, Name: next.Name})
		return err
	})
	return number, err
}
