package cluster

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// module is the path of the module with the program quorate.
const module = "github.com/quorate/quorate"

// Build builds the program quorate in dir from the current sources, and returns its path. It builds
// in the main module, with the dependencies that users get.
func Build(ctx context.Context, dir string) (string, error) {
	root, err := Sources(ctx)
	if err != nil {
		return "", err
	}
	path := filepath.Join(dir, "quorate")
	build := exec.CommandContext(ctx, "go", "build", "-o", path, "./cmd/quorate")
	build.Dir = root
	// Temporary files of an interrupted build are removed with dir.
	build.Env = append(os.Environ(), "GOTMPDIR="+dir, "TMPDIR="+dir)
	build.Cancel = func() error { return build.Process.Signal(os.Interrupt) }
	build.WaitDelay = stopMax
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build quorate in %s: %w\n%s", root, err, out)
	}
	return path, nil
}

// Sources returns the directory of the main module.
func Sources(ctx context.Context) (string, error) {
	out, err := exec.CommandContext(ctx, "go", "list", "-m", "-f", "{{.Dir}}", module).Output()
	if err != nil {
		return "", fmt.Errorf("find the sources of quorate (run this in bench/): %w", err)
	}
	return strings.TrimSpace(string(out)), nil
}

// Quorate starts three processes of a program quorate with all servers. flags are passed to its
// command serve.
func Quorate(ctx context.Context, dir, binary string, flags ...string) (*Cluster, error) {
	return Conditions{}.Quorate(ctx, dir, binary, flags...)
}

// Quorate is like the function Quorate, under the conditions.
func (under Conditions) Quorate(ctx context.Context, dir, binary string, flags ...string) (*Cluster, error) {
	c, err := newCluster(dir, Size)
	if err != nil {
		return nil, err
	}
	c.conditions = under
	addrs, err := c.quorateAddrs(ctx)
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	listen := addrs[2*Size : 3*Size]
	peers, err := c.link(listen, addrs[3*Size:])
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	for i, n := range c.Nodes {
		n.RESP, n.HTTP = addrs[i], addrs[Size+i]
		n.Process = newProcess(c.logOf(i), binary, append([]string{
			"serve", "--data-dir", n.Dir, "--log-format", "text",
			"--http", n.HTTP, "--resp", n.RESP, "--peer", listen[i], "--advertise", peers[i], "--join", strings.Join(peers, ","),
		}, flags...)...)
		if under.Namespaces {
			c.network.enter(i, n.Process)
		}
	}
	c.ready = func(ctx context.Context, n *Node) error {
		_, err := get(ctx, "http://"+n.HTTP+"/readyz")
		return err
	}
	c.leads = func(ctx context.Context, n *Node) (bool, error) {
		body, err := get(ctx, "http://"+n.HTTP+"/v1/status")
		if err != nil {
			return false, err
		}
		var status struct{ Role string }
		err = json.Unmarshal(body, &status)
		return status.Role == "leader", err
	}
	return c.start(ctx)
}

// Post calls an operation of a Quorate node over HTTP, with the longest deadline. The id may be empty.
func (n *Node) Post(ctx context.Context, operation, id string, arguments any) error {
	body, err := json.Marshal(arguments)
	if err != nil {
		return err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+n.HTTP+"/"+operation, bytes.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Quorate-Timeout", "1m")
	if id != "" {
		request.Header.Set("Idempotency-Key", id)
	}
	_, err = send(request)
	return err
}

// get returns the body of a successful response.
func get(ctx context.Context, url string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	return send(request)
}

func send(request *http.Request) ([]byte, error) {
	answer, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	if err == nil && answer.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", answer.Status, body)
	}
	return body, err
}
