package settings

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/internal/sys/ports"
)

// ListenFailure returns the failure for a port that cannot be opened; nil for other errors. flags names the flags with which
// a second node can run on this machine.
func ListenFailure(err error, flags string) *failure.Error {
	e, ok := errors.AsType[*ports.ListenError](err)
	switch {
	case !ok:
		return nil
	case e.Name == ports.HTTP && nodeAnswers(e.Addr):
		return failure.New("a node already runs here: it answers at http://%s; stop it, or start another with %s", e.Addr, flags)
	case e.Name == ports.HTTP:
		return failure.New("open the HTTP port: %v; choose another with --http", e.Err)
	case e.Name == ports.RESP:
		return failure.New("open the Redis port: %v; choose another with --resp", e.Err)
	}
	return failure.New("%v; choose another with --%s", e, e.Name)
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
