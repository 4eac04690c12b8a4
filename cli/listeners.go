package cli

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/sys/ports"
)

// portFailure returns the failure for an error about a port, which names its flag; nil for other errors.
func (s *serverFlags) portFailure(err error) *failure {
	if e, ok := errors.AsType[*ports.ExposedError](err); ok {
		if e.Own {
			return usage("--%s %s is not on loopback, and that port has no login, even with a secret or a password: "+
				"use 127.0.0.1, or add --insecure if a firewall protects the port", e.Name, e.Addr)
		}
		return usage("--%s %s is not on loopback, and other machines could read and destroy all data without a login: "+
			"run `%s secret > cluster.secret`, and start each node with `--secret-file cluster.secret`; or add --insecure if a firewall protects the ports",
			e.Name, e.Addr, s.program.name)
	}
	e, ok := errors.AsType[*ports.ListenError](err)
	switch {
	case !ok:
		return nil
	case e.Name == ports.HTTP && nodeAnswers(e.Addr):
		flags := "--http, --resp, --peer and --data-dir"
		if s.config.Dir == "" {
			flags = "--http and --resp" // demo has no other flags
		}
		return failed("a node already runs here: it answers at http://%s; stop it, or start another with %s", e.Addr, flags)
	case e.Name == ports.HTTP:
		return failed("open the HTTP port: %v; choose another with --http", e.Err)
	case e.Name == ports.RESP:
		return failed("open the Redis port: %v; choose another with --resp", e.Err)
	}
	return failed("%v; choose another with --%s", e, e.Name)
}

// nodeAnswers reports whether a node serves HTTP at addr.
func nodeAnswers(addr string) bool {
	client := http.Client{Timeout: time.Second}
	response, err := client.Get("http://" + addr + "/livez")
	if err != nil {
		return false
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(io.LimitReader(response.Body, 64)) // a short answer is not a node's
	return strings.Contains(string(body), `"live":true`)
}
