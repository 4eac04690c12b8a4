//go:build linux && soak

package check

import (
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/test/testkit"
)

func TestEtcdctl(t *testing.T) {
	program := testkit.Program(t, "etcdctl")
	c := startExample(t, 3)
	ctl := tool{t: t, args: []string{program, "--endpoints", strings.Join(c.endpoints, ",")}}
	ctl.want("endpoint health", `^(.* is healthy.*\n){3}$`)
	ctl.want("endpoint status", "true")
	ctl.want("member list", `^(.*started.*\n){3}$`)
	first := ctl.want("put a one -w fields", `"Revision" : (\d+)`)
	second := ctl.want("put a two --prev-kv -w fields", `(?s)"Revision" : (\d+).*"one"`)
	c.killLeader()
	ctl.want("get a --rev "+first, "one")
	ctl.reading("value(\"a\") = \"two\"\n\nput b three\n\n\n").want("txn", "SUCCESS")
	await(t, "(?s)one.*two", ctl.start("watch a --rev "+first).Output)
	ctl.want("compact "+second, "^compacted")
	ctl.want("get a --rev "+first, "has been compacted")

	id := ctl.want("lease grant 10", `lease (\w+) granted`)
	ctl.want("put leased x --lease "+id, "OK")
	ctl.want("lease timetolive --keys "+id, "leased")
	ctl.want("lease keep-alive --once "+id, "keepalived")
	ctl.soon("get leased", "^$")
	ctl.want("lock l echo held", "held")
	await(t, "mine", ctl.start("elect e mine").Output)
	ctl.want("del a c", "^2\n$")

	for _, lacking := range []string{"user list", "member remove 1", "defrag"} {
		ctl.want(lacking, "Unimplemented.*an example of Quorate")
	}
	for _, n := range c.nodes {
		n.MustStopCleanly() // despite the open watches
	}
}
