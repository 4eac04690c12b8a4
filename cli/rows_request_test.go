package cli_test

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/quorate/quorate/respapi"
)

const statusOfFar = `{"cluster":"far","id":"1"}`

func TestHTTPCommands_JustAfterAStart_WaitForAMember(t *testing.T) {
	for _, line := range []string{"rows get kv k", "backup -", "verify"} {
		api := &plainAPI{status: statusOfFar}
		statuses := []string{`[]`, `[{"id":"1"}]`, fmt.Sprintf(`[{"id":"1","reached":true,"http":%q}]`, listenHTTP(t, api))}
		var asked atomic.Int64
		addr := mustServe(t, clusterNamed("far"), func(c *respapi.Config) {
			c.Status = func(context.Context) any {
				return json.RawMessage(`{"cluster":"far","id":"1","members":` + statuses[min(asked.Add(1)-1, 2)] + "}")
			}
		})
		if got := run(t, "", append(strings.Fields(line), "--addr", addr, "--timeout", "1m")...); len(api.seen()) != 1 {
			t.Errorf("%s: the member got %q; %+v", line, api.seen(), got)
		}
	}
}
