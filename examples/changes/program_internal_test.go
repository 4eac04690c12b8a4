//go:build soak && unix

package changes

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"os"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/cli"
	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/server"
)

// releaseVariable turns the test binary into the program of a release. Another program could not import the recipes.
const releaseVariable = "CHANGES_TEST_RELEASE"

func TestMain(m *testing.M) {
	releases = []release{1: {write: writeHost}, 2: {write: writeAllForms}}
	switch os.Getenv(releaseVariable) {
	case "1":
		runProgram[[1]int](listOldForm, hosts)
	case "2":
		runProgram[[2]int](listEitherForm, hosts, machines, notes, fillMachines, pruneMachines, byAddr, fillAddrs, pruneAddrs)
	default:
		m.Run()
	}
}

// writeAllForms is the write of a release 2 that both splits the table and changes its key.
func writeAllForms(tx *quorate.Tx, addr string, h *Host, expiry time.Time) {
	writeHost(tx, addr, h, expiry)
	_ = splitHost(tx, addr) // it never fails
	copyHost(tx, netip.MustParseAddr(addr))
}

// listing has the hosts of a subnet by address, as a range over each form yields them.
type listing struct {
	Filled         bool
	Split, Rekeyed map[string]Host
}

// subnetPrefix returns the text with which the addresses of a subnet begin.
func subnetPrefix(subnet string) string { return "10.0." + subnet + "." }

func listOldForm(from quorate.Reader, subnet string) listing {
	rows := maps.Collect(hosts.Range(from, quorate.Prefix(subnetPrefix(subnet))))
	return listing{false, rows, rows}
}

func listEitherForm(from quorate.Reader, subnet string) listing {
	if !fillMachines.Complete(from) || !pruneMachines.Complete(from) || !fillAddrs.Complete(from) || !pruneAddrs.Complete(from) {
		return listOldForm(from, subnet)
	}
	prefix := subnetPrefix(subnet)
	found := listing{true, make(map[string]Host), make(map[string]Host)}
	for addr, m := range machines.Range(from, quorate.Prefix(prefix)) {
		text, _ := notesOf(from, addr)
		found.Split[addr] = Host{m.Name, m.Labels, text}
	}
	for addr, h := range byAddr.Range(from, quorate.From(netip.MustParseAddr(prefix+"0")), quorate.UpTo(netip.MustParseAddr(prefix+"255"))) {
		found.Rekeyed[addr.String()] = h
	}
	return found
}

// runProgram is the main function of release N. Its routes write by a command or an Update, and range in a View or an Update.
func runProgram[N [1]int | [2]int](list func(quorate.Reader, string) listing, parts ...quorate.Part) {
	serve := func(ctx context.Context, port net.Listener, n *node.Node) error {
		mux := http.NewServeMux()
		mux.HandleFunc("POST /{how}", func(w http.ResponseWriter, r *http.Request) {
			var command save[N]
			err := json.NewDecoder(r.Body).Decode(&command)
			switch id := httpapi.CallID(r, "test"); {
			case err != nil:
			case r.PathValue("how") == "update":
				_, err = quorate.UpdateOnce(r.Context(), n, id, command.Apply)
			default:
				_, err = quorate.Do(r.Context(), n, command, quorate.Once(id))
			}
			httpapi.WriteResult(w, true, err)
		})
		mux.HandleFunc("GET /{how}/{subnet}", func(w http.ResponseWriter, r *http.Request) {
			var found listing
			var err error
			if subnet := r.PathValue("subnet"); r.PathValue("how") == "update" {
				err = n.Update(r.Context(), func(tx *quorate.Tx) error { found = list(tx, subnet); return nil })
			} else {
				err = n.View(r.Context(), func(view *quorate.View) error { found = list(view, subnet); return nil })
			}
			httpapi.WriteResult(w, found, err)
		})
		return server.ServeHandler(ctx, port, mux)
	}
	var number N
	parts = append(parts, quorate.Write[save[N]]("SAVE", ""), quorate.ProgramVersion(fmt.Sprint("v", len(number))))
	cli.Main(quorate.Define("hosts", parts...), cli.Listener(server.Listener{Name: "web", Plain: true, Serve: serve}))
}
