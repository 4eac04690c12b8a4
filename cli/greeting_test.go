package cli_test

import (
	"bytes"
	"context"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quorate/quorate/cli"
	"github.com/quorate/quorate/internal/test/procs"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
)

// slowOutput is a standard output whose first write sends its text to written, and returns when resume is closed.
type slowOutput struct {
	written chan string
	resume  chan struct{}
}

func (o *slowOutput) Write(text []byte) (int, error) {
	select {
	case o.written <- string(text):
		<-o.resume
	case <-o.resume:
	}
	return len(text), nil
}

var httpAddress = regexp.MustCompile(`(?m)^http  (\S+)$`)

// A program that waits until the node is ready can then read the whole greeting.
//
// The command uses real sockets and signals, so this test can wait only some real time for an answer that must not come.
// TestOnStart_DelaysRequests in package server proves the same order on virtual time, for the hook that prints the greeting.
func TestDev_GreetsBeforeItServes(t *testing.T) {
	ctx, stop := context.WithCancel(testkit.Context(t))
	out := &slowOutput{written: make(chan string), resume: make(chan struct{})}
	resume := sync.OnceFunc(func() { close(out.resume) })
	args := []string{"dev", "--data-dir", t.TempDir(), "--http", "127.0.0.1:0", "--resp", "127.0.0.1:0", "--peer", nobody(t)}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		var log bytes.Buffer
		if exit := cli.Run(ctx, kv.Service, args, strings.NewReader(""), out, &log); exit != 0 {
			t.Errorf("exit code %d: %s", exit, &log)
		}
	}()
	defer func() {
		resume()
		stop()
		<-ended
	}()

	var greeting string
	select {
	case greeting = <-out.written:
	case <-ended:
		t.Fatal("dev has ended without a greeting")
	}
	match := httpAddress.FindStringSubmatch(greeting)
	if match == nil {
		t.Fatalf("the greeting has no HTTP address: %q", greeting)
	}
	answered := make(chan error, 1)
	go func() {
		_, err := procs.Get(ctx, &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}, match[1]+"/livez")
		answered <- err
	}()
	// A node that serves answers in a few milliseconds. The full size waits long enough for a busy machine.
	select {
	case err := <-answered:
		t.Fatalf("the request ended before the greeting was written, with the error %v", err)
	case <-time.After(testkit.Size(200*time.Millisecond, 5*time.Second)):
	}
	resume()
	if err := <-answered; err != nil {
		t.Errorf("the request that waited for the greeting: %v", err)
	}
}
