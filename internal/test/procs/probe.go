package procs

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
)

// Listening returns nil if a server accepts TCP connections at addr.
func Listening(ctx context.Context, addr string) error {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err != nil {
		return err
	}
	return conn.Close()
}

// Ready returns nil if the Quorate node at an HTTP address is ready to serve.
func Ready(ctx context.Context, client *http.Client, addr string) error {
	_, err := Get(ctx, client, "http://"+addr+"/readyz")
	return err
}

// Leads reports whether the Quorate node at an HTTP address answers and considers itself the leader.
func Leads(ctx context.Context, client *http.Client, addr string) bool {
	var status struct{ Role string }
	body, err := Get(ctx, client, "http://"+addr+"/v1/status")
	return err == nil && json.Unmarshal(body, &status) == nil && status.Role == "leader"
}

// Get is Send with a GET request.
func Get(ctx context.Context, client *http.Client, url string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	return Send(client, request)
}

// Send returns the body of the response to a request. Any status other than 200 is an error.
func Send(client *http.Client, request *http.Request) ([]byte, error) {
	response, err := client.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", response.Status, body)
	}
	return body, err
}
