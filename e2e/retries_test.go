package e2e

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"
)

// TestRetries_Guide increments keys with the code of docs/reference/redis.md, which gives each call an id, while
// each node is killed in turn. The libraries retry, and no increment may count twice.
func TestRetries_Guide(t *testing.T) {
	page, err := os.ReadFile("../docs/reference/redis.md")
	must(t, err)
	_, section, _ := strings.Cut(string(page), "\n### Libraries that retry\n")
	section, _, _ = strings.Cut(section, "\n#")
	blocks := codeBlock.FindAllStringSubmatch(section, -1)
	if len(blocks) != 3 {
		t.Fatalf("the section has %d programs, want those for Go, JavaScript and Python", len(blocks))
	}
	c := startCluster(t)
	var stop []func() string
	for _, m := range blocks {
		driver, err := os.ReadFile("testdata/retries/driver." + m[1])
		must(t, err)
		command := programCommand(t, m[1], strings.Replace(string(driver), "SNIPPET", "\n"+m[2], 1))
		if command == nil {
			continue
		}
		cmd := exec.CommandContext(t.Context(), command[0], append(command[1:], c.resp...)...)
		cmd.Env = append(os.Environ(), "NODE_PATH="+nodeModules)
		cmd.Stderr = os.Stderr
		input, err := cmd.StdinPipe()
		must(t, err)
		output, err := cmd.StdoutPipe()
		must(t, err)
		must(t, cmd.Start())
		_, err = fmt.Fscanln(output, new(string)) // the program has created its client
		must(t, err)
		stop = append(stop, func() string {
			must(t, input.Close())
			printed, err := io.ReadAll(output)
			must(t, err)
			must(t, cmd.Wait())
			return m[1] + ": " + string(printed)
		})
	}
	for range count(1, 10) {
		for i := range c.nodes {
			time.Sleep(time.Second)
			c.nodes[i].MustKill()
			time.Sleep(time.Second)
			c.nodes[i].MustStart()
			c.waitReady(i)
		}
	}
	for _, stop := range stop {
		var language string
		var counted, twice, failed int
		printed := stop()
		if _, err := fmt.Sscan(printed, &language, &counted, &twice, &failed); err != nil || counted == 0 || twice != 0 {
			t.Errorf("%s %d counted, %d twice, %d failed: %q, %v", language, counted, twice, failed, printed, err)
		}
		t.Logf("%s %d increments counted once, %d failed", language, counted, failed)
	}
}
