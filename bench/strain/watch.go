package main

import (
	"context"
	"fmt"
	"io"
	"net/http"

	"github.com/quorate/quorate/bench/internal/cluster"
)

// openWatch starts a watch over HTTP.
func openWatch(ctx context.Context, node *cluster.Node, query string) (io.Reader, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+node.HTTP+"/v1/WATCH?"+query, nil)
	if err != nil {
		return nil, err
	}
	response, err := http.DefaultClient.Do(r)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("watch %s: %s", query, response.Status)
	}
	if err != nil {
		return nil, err
	}
	return response.Body, nil // which ends with ctx
}

func presentRevision(ctx context.Context, node *cluster.Node) (present uint64, err error) {
	body, err := openWatch(ctx, node, "follow=false&prefix=none")
	if err == nil {
		_, err = fmt.Fscanf(body, `{"revision":%d`, &present)
	}
	return present, err
}
