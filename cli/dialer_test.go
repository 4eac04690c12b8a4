package cli_test

import (
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/cli"
	"github.com/quorate/quorate/internal/test/memnet"
	"github.com/quorate/quorate/kv"
)

const reached = "ERR the server was reached"

// refuseAll answers the first command of each connection with an error.
func refuseAll(l net.Listener) {
	for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
		go func() {
			defer conn.Close()
			io.WriteString(conn, "-"+reached+"\r\n")
			io.Copy(io.Discard, conn)
		}()
	}
}

func TestAddr_HostName(t *testing.T) {
	for name, c := range map[string]struct {
		hosts []string
		delay time.Duration
		dead  bool
		// want is a part of the error.
		want string
	}{
		"the first name server is dead": {hosts: []string{"127.0.0.1"}, delay: 5 * time.Second, want: reached},
		"the first machine is off":      {hosts: []string{"off", "127.0.0.1"}, want: reached},
		"the first node hangs":          {hosts: []string{"hung", "127.0.0.1"}, want: reached},
		"no name server answers":        {delay: time.Hour, want: "does not resolve: lookup db: no name server has answered"},
		"the lookup fails":              {dead: true, want: "does not resolve: lookup db: i/o timeout"},
		"the name does not exist":       {want: "the host does not exist"},
		"the machine is off":            {hosts: []string{"off"}, want: "check the address and the network"},
		"another machine refuses":       {hosts: []string{"shut"}, want: "(connection refused): check the address"},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				l := listen(t)
				go refuseAll(l)
				_, port, _ := net.SplitHostPort(l.Addr().String())
				b, _ := bubbleOf(t)
				b.network.Cut("client", "off")
				if _, err := b.network.Listen("hung:" + port); err != nil {
					t.Fatal(err)
				}
				var names memnet.Names
				names.Set("db", c.hosts...)
				names.Fail(c.delay, c.dead)
				defer time.Sleep(time.Second) // the server learns of the closed connections
				for _, command := range [][]string{{"delete", "k"}, {"members"}} {
					var log strings.Builder
					args := append(command, "--addr", "db:"+port, "--timeout", "10s")
					cli.Run(t.Context(), kv.Service, args, nil, new(strings.Builder), &log, append(networkOptions(t), cli.WithLookup(names.Lookup))...)
					if got := log.String(); !strings.Contains(got, c.want) || strings.Contains(got, " dev") {
						t.Errorf("%s: errors %q, want %q", command, got, c.want)
					}
				}
			})
		})
	}
}
