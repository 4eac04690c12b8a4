package cli_test

import (
	"context"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/auth"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/quoratetest"
	"github.com/quorate/quorate/respapi"
)

func TestPasswordFile_IsRereadByRunningCommands(t *testing.T) {
	testkit.Long(t) // each login computes a slow hash
	// Each replacement has the old password removed at some moment.
	replacements := map[string]func(t *testing.T, file string, removeOld func()){
		"in order": func(t *testing.T, file string, removeOld func()) {
			must(t, os.WriteFile(file, []byte("new\n"), 0o600))
			removeOld()
		},
		"empty at the removal": func(t *testing.T, file string, removeOld func()) {
			must(t, os.WriteFile(file, nil, 0o600))
			removeOld()
			time.Sleep(900 * time.Millisecond)
			must(t, os.WriteFile(file, []byte("new\n"), 0o600))
		},
		"missing for a while": func(t *testing.T, file string, removeOld func()) {
			must(t, os.Remove(file))
			time.Sleep(5 * time.Second)
			must(t, os.WriteFile(file, []byte("new\n"), 0o600))
			removeOld()
		},
	}
	for name, replace := range replacements {
		for _, command := range []string{"lock job --ttl 2s", "watch"} {
			t.Run(name+", "+command, func(t *testing.T) {
				file, old, next := mustWrite(t, "password", "old\n"), mustWrite(t, "old", "old\n"), mustWrite(t, "new", "new\n")
				inBubble(t, func(t *testing.T) {
					n := quoratetest.NewCluster(t, storedService, 1).Leader().Node()
					addr := mustServe(t, n, func(c *respapi.Config) { c.Users = auth.New(n, auth.Config{}) })
					admin := func(args ...string) {
						if got := runService(t.Context(), t, storedService, "", append(args, "--addr", addr)...); got.exit != 0 {
							t.Fatalf("%s: %+v", args, got)
						}
					}
					admin("users", "set", "app", "on ~* +@all", "--add-password-file", old)
					admin("users", "set", "app", "--add-password-file", next)
					ctx, stop := context.WithCancel(t.Context())
					defer stop()
					ended := make(chan result, 1)
					go func() {
						ended <- runService(ctx, t, storedService, "", append(strings.Fields(command), "--addr", addr, "--username", "app", "--password-file", file)...)
					}()
					time.Sleep(3 * time.Second)
					replace(t, file, func() { admin("users", "set", "app", "--remove-password-file", old) })
					select {
					case got := <-ended:
						t.Fatalf("the command has ended: %+v", got)
					case <-time.After(20 * time.Second):
					}
					stop()
					<-ended
				})
			})
		}
	}
}
