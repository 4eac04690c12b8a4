package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/quorate/quorate/internal/test/procs"
)

// Status is the status of a Quorate node.
type Status struct {
	Peer       string `json:"peer"`
	Term       uint64 `json:"term"`
	FirstIndex uint64 `json:"first_index"`
	LastIndex  uint64 `json:"last_index"`
}

// Status returns the status of a Quorate node.
func (n *Node) Status(ctx context.Context) (s Status, err error) {
	body, err := procs.Get(ctx, http.DefaultClient, "http://"+n.HTTP+"/v1/status")
	if err == nil {
		err = json.Unmarshal(body, &s)
	}
	if err != nil {
		return Status{}, fmt.Errorf("get the status of a node: %w", err)
	}
	return s, nil
}

// Metric returns the value of a metric without labels of a Quorate node.
func (n *Node) Metric(ctx context.Context, name string) (float64, error) {
	body, err := procs.Get(ctx, http.DefaultClient, "http://"+n.HTTP+"/metrics")
	if err != nil {
		return 0, fmt.Errorf("get the metrics of a node: %w", err)
	}
	for line := range strings.Lines(string(body)) {
		if value, found := strings.CutPrefix(line, name+" "); found {
			return strconv.ParseFloat(strings.TrimSpace(value), 64)
		}
	}
	return 0, fmt.Errorf("the node has no metric %s", name)
}
