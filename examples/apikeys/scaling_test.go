//go:build soak && unix

package main

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/test/procs"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/node"
)

const voters, instancesMax, tenants = 3, 20, 8

// pause follows each write of a tenant. All instances store the write, and without a pause they would saturate a small machine.
const pause = 50 * time.Millisecond

// instance is a process of the application.
type instance struct {
	*procs.Child
	name, web, api string
	// leaving is set before it gets a signal. Until then, no request through it may fail.
	leaving  atomic.Bool
	answered atomic.Int64
}

// fleet is the instances of the application behind a load balancer.
type fleet struct {
	t       *testing.T
	program string
	join    []string
	client  *http.Client
	started int
	retries atomic.Int64
	// serving has the instances that get requests, the voters first. The slice is never modified.
	serving atomic.Pointer[[]*instance]
}

// grow starts instances together, each with a new name, address and directory, and sends them requests once they are ready.
func (f *fleet) grow(count int) {
	var added []*instance
	for range count {
		addrs := testkit.FreeAddrs(f.t, 3)
		in := &instance{name: fmt.Sprint("app", f.started+1), web: addrs[0], api: addrs[1]}
		role := []string{"serve", "--peer", addrs[2], "--never-vote"}
		if f.started < voters {
			role = []string{"serve", "--peer", f.join[f.started]}
		}
		f.started++
		in.Child = procs.New(f.t, f.program, append(role, "--name", in.name, "--data-dir", f.t.TempDir(), "--web", in.web, "--http", in.api, "--join", strings.Join(f.join, ","))...)
		in.Env = append(os.Environ(), "APIKEYS_SIGNING_KEY="+string(testSigner))
		in.MustStart()
		added = append(added, in)
	}
	if isNewCluster := len(*f.serving.Load()) == 0; isNewCluster {
		added[0].MustInit(added[0].api)
	}
	for _, in := range added {
		in.WaitFor(in.name+" is ready", func() error { return procs.Ready(f.t.Context(), f.client, in.api) })
		f.serving.Store(new(append(slices.Clip(*f.serving.Load()), in)))
	}
}

// shrink ends all but the first instances, while they still get requests.
func (f *fleet) shrink(count int, signal syscall.Signal) {
	all := *f.serving.Load()
	for _, in := range all[count:] {
		in.leaving.Store(true)
		if err := in.Signal(signal); err != nil {
			f.t.Fatal(err)
		}
	}
	for _, in := range all[count:] {
		if err := in.Wait(testkit.Timeout); err != nil && signal == syscall.SIGTERM {
			f.t.Fatalf("%s after SIGTERM: %v", in.name, err)
		}
	}
	f.serving.Store(new(all[:count]))
}

// awaitRequests waits until each instance has answered further requests.
func (f *fleet) awaitRequests() {
	const requests = 20
	all := *f.serving.Load()
	for _, in := range all {
		in.answered.Store(0)
	}
	for _, in := range all {
		in.WaitFor("requests through "+in.name, func() error {
			if got := in.answered.Load(); got < requests && !f.t.Failed() {
				return fmt.Errorf("it has answered %d", got)
			}
			return nil
		})
	}
	if f.t.Failed() {
		f.t.FailNow()
	}
}

// terms returns the term of each voter, and checks that the cluster needs no operator.
func (f *fleet) terms() (terms []uint64) {
	for _, in := range (*f.serving.Load())[:voters] {
		var status node.Status
		in.WaitFor("a healthy cluster", func() error {
			body, err := procs.Get(f.t.Context(), f.client, "http://"+in.api+"/v1/status")
			if status = (node.Status{}); err == nil {
				err = json.Unmarshal(body, &status)
			}
			if err == nil && (!strings.HasPrefix(status.Summary, "3 of 3 voters") || status.Tolerance() != 1 || len(status.Attention) > 0) {
				err = fmt.Errorf("%s: %v", status.Summary, status.Attention)
			}
			return err
		})
		terms = append(terms, status.Term)
	}
	return terms
}

// send sends a request through a random instance. It repeats the request only if that instance is leaving.
func (f *fleet) send(tenant, request, body, id string) ([]byte, error) {
	method, path, _ := strings.Cut(request, " ")
	for {
		all := *f.serving.Load()
		in := all[rand.N(len(all))]
		r, err := http.NewRequest(method, "http://"+in.web+path, strings.NewReader(body))
		if err != nil {
			return nil, err
		}
		r.Header = http.Header{"X-Tenant": {tenant}, "X-User": {"ann"}}
		if id != "" {
			r.Header.Set("Idempotency-Key", id)
		}
		reply, err := procs.Send(f.client, r)
		if err == nil {
			in.answered.Add(1)
			return reply, nil
		}
		if !in.leaving.Load() {
			return nil, fmt.Errorf("%s through %s: %w", request, in.name, err)
		}
		f.retries.Add(1)
	}
}

// work creates and revokes a key in turn until ctx ends. After each write, the audit trail must have exactly one event for each.
func (f *fleet) work(ctx context.Context, tenant string) (writes int64, err error) {
	for ; ctx.Err() == nil; time.Sleep(pause) {
		request, body := "POST /keys", `{"name":"ci"}`
		if writes%2 == 1 {
			request, body = "DELETE /keys/ci", ""
		}
		if _, err := f.send(tenant, request, body, fmt.Sprint(writes)); err != nil {
			return writes, err
		}
		writes++
		var trail struct{ Value struct{ Keys []eventKey } }
		reply, err := f.send(tenant, "GET /audit", "", "")
		if err != nil {
			return writes, err
		}
		if err := json.Unmarshal(reply, &trail); err != nil || len(trail.Value.Keys) == 0 || trail.Value.Keys[0].Number != writes {
			return writes, fmt.Errorf("the audit trail after %d writes is %.200s", writes, reply)
		}
	}
	return writes, nil
}

// The application grows to 20 instances and shrinks to 3 under load. There are more names in all than a cluster has room for.
// The nodes have their default timeouts, so the test needs about one core for itself.
func TestScaling_UnderLoad(t *testing.T) {
	f := &fleet{
		t: t, program: procs.MustBuild(t, "../..", "./examples/apikeys"), join: testkit.FreeAddrs(t, voters),
		client: &http.Client{Timeout: testkit.Timeout, Transport: &http.Transport{MaxIdleConnsPerHost: tenants}},
	}
	f.serving.Store(new([]*instance))
	f.grow(voters)
	first := f.terms()

	ctx, stop := context.WithCancel(t.Context())
	var working sync.WaitGroup
	var writes atomic.Int64
	defer working.Wait()
	defer stop()
	for i := range tenants {
		working.Go(func() {
			count, err := f.work(ctx, fmt.Sprint("tenant", i))
			if writes.Add(count); err != nil {
				t.Error(err)
			}
		})
	}
	for _, signal := range []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL, syscall.SIGKILL, syscall.SIGTERM, syscall.SIGKILL, syscall.SIGTERM} {
		f.grow(instancesMax - voters)
		f.awaitRequests()
		for _, remaining := range []int{instancesMax / 2, voters} {
			f.shrink(remaining, signal)
			f.awaitRequests()
		}
		if terms := f.terms(); !slices.Equal(terms, first) {
			t.Fatalf("there was an election: the terms have changed from %v to %v", first, terms)
		}
	}
	stop()
	working.Wait()
	t.Logf("%d instances, %d writes, %d requests repeated because their instance was leaving", f.started, writes.Load(), f.retries.Load())
}
