// Package detector_test tests the race detector as protect_detector in .ci/steps sets it up. The package is in
// testdata because it crashes a plain go test -race.
package detector_test

import (
	"flag"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

var racy = flag.Bool("racy", false, "cause a data race; the tests set this flag for a child process")

// waits has a function for each way in which the runtime runs a timer of a bubble.
var waits = map[string]func(){
	"when_read": func() { <-time.After(0) },
	"when_set": func() {
		fired := make(chan struct{})
		time.AfterFunc(0, func() { close(fired) })
		<-fired
	},
	"when_time_advances": func() {
		unread := time.After(time.Second)
		<-time.After(time.Second)
		<-unread
	},
}

// The failure of this test is a crash of the process.
func TestDetector_SurvivesConcurrentTimers(t *testing.T) {
	for name, wait := range waits {
		t.Run(name, func(t *testing.T) {
			concurrently(t, func() {
				for range 10_000 {
					wait()
				}
			})
		})
	}
}

func TestDetector_ReportsARaceAfterTimers(t *testing.T) {
	for name, wait := range waits {
		t.Run(name, func(t *testing.T) {
			if *racy {
				shared := 0
				concurrently(t, func() {
					wait()
					time.Sleep(time.Minute) // until every goroutine has used its timers
					shared++
				})
				return
			}
			out, err := exec.Command(os.Args[0], "-test.run="+t.Name(), "-test.cpu=1", "-racy").CombinedOutput()
			if err == nil || !strings.Contains(string(out), "WARNING: DATA RACE") {
				t.Errorf("the race was not reported (%v):\n%s", err, out)
			}
		})
	}
}

// concurrently runs f in several goroutines of one bubble.
func concurrently(t *testing.T, f func()) {
	synctest.Test(t, func(*testing.T) {
		var group sync.WaitGroup
		for range 8 {
			group.Go(f)
		}
		group.Wait()
	})
}
