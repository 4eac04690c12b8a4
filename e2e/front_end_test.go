package e2e

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/test/procs"
	"github.com/quorate/quorate/internal/test/testkit"
)

// frontEndPage has a search form, a form that is only a button, and the form that a login posts to its callback.
const frontEndPage = `<!doctype html><meta charset="utf-8">
<form action="%[1]s/search">
	<input name="text" value="crème &amp; tea"> <select name="month"><option>01</select>
	<input name="paid" type="checkbox" checked> <input name="limit" type="number"> <button>Search</button>
</form>
<form action="%[1]s/orders/tea" method="post"><button>Order</button></form>
<form action="%[1]s/callback" method="post"><input name="code" type="hidden" value="code"><button>Log in</button></form>`

// compressingNginx buffers and compresses all that it may. Without a master, nginx is one process.
const compressingNginx = `daemon off;
master_process off;
pid nginx.pid;
events {}
http {
	access_log off;
	client_body_temp_path body;
	proxy_temp_path proxy;
	fastcgi_temp_path fastcgi;
	uwsgi_temp_path uwsgi;
	scgi_temp_path scgi;
	gzip on;
	gzip_proxied any;
	gzip_types *;
	server {
		listen %s;
		location / { proxy_pass http://%s; }
	}
}`

// frontEndProxies has the functions that publish an address, and return the address of their proxy.
var frontEndProxies = map[string]func(t *testing.T, target string) string{
	"directly": func(_ *testing.T, target string) string { return target },
	"behind nginx": func(t *testing.T, target string) string {
		program, dir, addr := testkit.Program(t, "/usr/sbin/nginx"), t.TempDir(), testkit.FreeAddr(t)
		if err := os.WriteFile(filepath.Join(dir, "nginx.conf"), fmt.Appendf(nil, compressingNginx, addr, target), 0o600); err != nil {
			t.Fatal(err)
		}
		procs.Start(t, program, "-p", dir, "-c", "nginx.conf", "-e", "stderr").WaitListening(addr)
		return addr
	},
	"behind Node.js": func(t *testing.T, target string) string {
		addr := testkit.FreeAddr(t)
		procs.Start(t, "node", "node/compressing_proxy.mjs", addr, target).WaitListening(addr)
		return addr
	},
}

// A page on a trusted origin submits forms, retries a write and follows a feed, through a restart of the node. A foreign page
// cannot write.
func TestFrontEnd_OnAnotherOrigin(t *testing.T) {
	skipWithoutSignals(t)
	browser, program := needBrowser(t), procs.MustBuild(t, "..", "e2e/testdata/frontend/main.go")
	for name, publish := range frontEndProxies {
		t.Run(name, func(t *testing.T) {
			addrs := testkit.FreeAddrs(t, 4)
			web, api := addrs[0], "http://"+publish(t, addrs[0])
			actions, done := make(chan string), make(chan struct{})
			pages := http.NewServeMux()
			pages.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintf(w, frontEndPage, api) })
			pages.Handle("GET /follow.mjs", http.FileServer(http.Dir("node")))
			pages.HandleFunc("POST /{action}", func(_ http.ResponseWriter, r *http.Request) {
				actions <- r.PathValue("action")
				select {
				case <-done:
				case <-t.Context().Done():
				}
			})
			serveOrigin := func() string {
				server := httptest.NewServer(pages)
				t.Cleanup(server.Close)
				return strings.Replace(server.URL, "127.0.0.1", "localhost", 1) // to a browser, that is another site than the API
			}
			trusted, foreign := serveOrigin(), serveOrigin()
			node := procs.Start(t, program, "dev", "--data-dir", t.TempDir(), "--web", web, "--http", addrs[1], "--resp", addrs[2], "--peer", addrs[3],
				"--trusted-origin", trusted)
			node.WaitFor("the node to be ready", func() error { return procs.Ready(t.Context(), http.DefaultClient, addrs[1]) })

			script := exec.CommandContext(t.Context(), "node", "node/front_end.mjs", api, trusted, foreign)
			script.Env = append(os.Environ(), "BROWSER="+browser)
			ended := make(chan error, 1)
			go func() {
				out, err := script.CombinedOutput()
				if err != nil {
					err = fmt.Errorf("%w\n%s", err, out)
				}
				ended <- err
			}()
			for {
				select {
				case action := <-actions:
					if action == "stop" {
						node.MustStopCleanly()
					} else {
						node.MustStart()
					}
					done <- struct{}{}
				case err := <-ended:
					if err != nil {
						t.Fatal(err)
					}
					return
				}
			}
		})
	}
}
