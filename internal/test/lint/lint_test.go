package lint_test

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/fstest"

	"github.com/quorate/quorate/internal/test/testkit"
)

// root is the folder of the module, as seen from this package.
const root = "../../.."

// rules is everything that is checked by reading source files.
var rules = []struct {
	name  string
	check func([]file) []string
}{
	{"every folder is in a layer", checkPlaced},
	{"packages import lower layers only", checkLayers},
	{"the command line does not read the state", checkCommandLine},
	{"services and APIs work without a node", checkExecutorOnly},
	{"the machinery has no type parameters", checkCoreIsPlain},
	{"bridge is the way to the machinery", checkBridgeIsTheWay},
	{"each technology has its packages", checkAlone},
	{"libraries do not end the process", checkEndings},
	{"exported names have comments", checkComments},
	{"packages have comments", checkPackageComments},
	{"commands in package comments run tests", checkTestCommands},
}

// moduleFiles returns the files of the module. Tests do not change them.
var moduleFiles = sync.OnceValues(func() ([]file, error) { return load(os.DirFS(root)) })

func TestSource_KeepsTheRules(t *testing.T) {
	files, err := moduleFiles()
	if err != nil {
		t.Fatal(err)
	}
	if len(files) == 0 {
		t.Fatal("no Go files found: the test looks in the wrong folder")
	}
	for _, rule := range rules {
		t.Run(rule.name, func(t *testing.T) {
			broken := rule.check(files)
			slices.Sort(broken)
			for _, line := range broken {
				t.Error(line)
			}
		})
	}
}

// TestRootAndClient_UseTheStandardLibraryOnly asks the go command, which
// knows what is behind an import.
func TestRootAndClient_UseTheStandardLibraryOnly(t *testing.T) {
	for _, folder := range []string{".", "./client"} {
		if _, err := os.Stat(filepath.Join(root, folder)); err != nil {
			continue
		}
		list := exec.Command("go", "list", "-deps", "-f", "{{if not .Standard}}{{.ImportPath}}{{end}}", folder)
		list.Dir = root
		list.Stderr = os.Stderr
		out, err := list.Output()
		if err != nil {
			t.Fatalf("go list -deps %s: %v", folder, err)
		}
		deps := strings.Fields(string(out))
		if len(deps) == 0 {
			t.Fatalf("go list -deps %s names not even the package itself", folder)
		}
		for _, dep := range deps {
			if !within(dep, module) {
				t.Errorf("%s needs %s, which is not in the standard library", folder, dep)
			}
		}
	}
}

// TestNode_LinksNoServers: a program that answers calls in its own way
// does not link what ours are made of.
func TestNode_LinksNoServers(t *testing.T) {
	testkit.Long(t)
	list := exec.Command("go", "list", "-deps", "./node")
	list.Dir = root
	list.Stderr = os.Stderr
	out, err := list.Output()
	if err != nil {
		t.Fatalf("go list -deps ./node: %v", err)
	}
	deps := strings.Fields(string(out))
	if !slices.Contains(deps, module+"/internal/replication/raftgroup") {
		t.Fatal("go list -deps ./node does not name what a node is made of: the test looks at the wrong thing")
	}
	for _, dep := range deps {
		for _, server := range []string{"github.com/spf13", module + "/httpapi", module + "/respapi", module + "/cli", module + "/kv", module + "/quoratetest"} {
			if within(dep, server) {
				t.Errorf("package node links %s", dep)
			}
		}
	}
}

func TestRules_FindWhatIsPlanted(t *testing.T) {
	for _, c := range planted {
		t.Run(c.name, func(t *testing.T) {
			files, err := load(tree(c.files))
			if err != nil {
				t.Fatal(err)
			}
			var broken []string
			for _, rule := range rules {
				broken = append(broken, rule.check(files)...)
			}
			if c.want == "" {
				if len(broken) != 0 {
					t.Fatalf("a clean tree breaks rules:\n%s", strings.Join(broken, "\n"))
				}
				return
			}
			if len(broken) != 1 || !strings.Contains(broken[0], c.want) {
				t.Fatalf("found %q, want one line with %q", broken, c.want)
			}
		})
	}
}

func tree(files map[string]string) fs.FS {
	made := make(fstest.MapFS)
	for name, source := range files {
		made[name] = &fstest.MapFile{Data: []byte(source)}
	}
	return made
}

// planted is small trees with one broken rule each, and some that look broken
// and are not. An empty want means a clean tree.
var planted = []struct {
	name  string
	files map[string]string
	want  string
}{
	{
		name: "an import of a lower layer is fine",
		files: map[string]string{"node/a.go": `// Package node is one.
package node
import _ "github.com/quorate/quorate/internal/storage"
import _ "github.com/quorate/quorate"
`},
	},
	{
		name: "an import of a higher layer",
		files: map[string]string{"internal/storage/a.go": `// Package store is one.
package store
import _ "github.com/quorate/quorate/node"
`},
		want: "internal/storage imports node, which is not in a lower layer",
	},
	{
		name: "the command line reads the log",
		files: map[string]string{"cli/a.go": `// Package cli is one.
package cli
import _ "github.com/quorate/quorate/internal/calls/entry"
`},
		want: "cli imports github.com/quorate/quorate/internal/calls/entry",
	},
	{
		name: "an import sideways",
		files: map[string]string{"httpapi/a.go": `// Package httpapi is one.
package httpapi
import "github.com/quorate/quorate/kv"
`},
		want: "httpapi imports kv, which is not in a lower layer",
	},
	{
		name: "an import of a higher group from a folder in a group",
		files: map[string]string{"internal/storage/wal/a.go": `// Package wal is one.
package wal
import "github.com/quorate/quorate/internal/replication/transport"
`},
		want: "internal/storage imports internal/replication, which is not in a lower layer",
	},
	{
		name: "a package and a folder below it know each other",
		files: map[string]string{"internal/storage/wal/a.go": `// Package wal is one.
package wal
import _ "github.com/quorate/quorate/internal/storage"
`},
	},
	{
		name: "the root imports the bridge",
		files: map[string]string{"a.go": `// Package quorate is one.
package quorate
import _ "github.com/quorate/quorate/internal/bridge"
`},
		want: ". imports internal/bridge, which is not in a lower layer",
	},
	{
		name: "a test looks up",
		files: map[string]string{
			"kv/a.go":      "// Package kv is one.\npackage kv\n",
			"kv/a_test.go": "package kv_test\nimport _ \"github.com/quorate/quorate/internal/state/statemachine\"\n",
		},
	},
	{
		name:  "a loose file",
		files: map[string]string{"internal/a.go": "// Package internal is one.\npackage internal\n"},
		want:  "internal: the folder is in no layer",
	},
	{
		name:  "an API imports a part of the node",
		files: map[string]string{"httpapi/a.go": "// Package httpapi is one.\npackage httpapi\nimport _ \"github.com/quorate/quorate/internal/state/feed\"\n"},
		want:  "httpapi imports internal/state/feed, but must work without a node",
	},
	{
		name:  "a folder in no layer",
		files: map[string]string{"internal/attic/a.go": "// Package attic is one.\npackage attic\n"},
		want:  "internal/attic: the folder is in no layer",
	},
	{
		name: "a module of its own is apart",
		files: map[string]string{
			"tools/go.mod": "module tools\n",
			"tools/a.go":   "package tools\nfunc init() {}\n",
		},
	},
	{
		name:  "test data is not read",
		files: map[string]string{"kv/testdata/a.go": "not Go at all"},
	},
	{
		name: "raft outside consensus, even in a test",
		files: map[string]string{
			"node/a.go":      "// Package node is one.\npackage node\n",
			"node/a_test.go": "package node\nimport \"github.com/hashicorp/raft\"\n",
		},
		want: "only internal/replication/raftgroup may import github.com/hashicorp/raft",
	},
	{
		name: "cobra outside cli",
		files: map[string]string{"node/a.go": `// Package node is one.
package node
import "github.com/spf13/cobra"
`},
		want: "only cli, cmd/quorate may import github.com/spf13/cobra",
	},
	{
		name: "pebble outside its packages",
		files: map[string]string{"internal/state/statemachine/a.go": `// Package machine is one.
package machine
import "github.com/cockroachdb/pebble/v2"
`},
		want: "may import github.com/cockroachdb/pebble/v2",
	},
	{
		name: "pebble in a test of any package",
		files: map[string]string{
			"internal/state/statemachine/a.go":      "// Package machine is one.\npackage machine\n",
			"internal/state/statemachine/a_test.go": "package machine\nimport \"github.com/cockroachdb/pebble/v2/vfs\"\n",
		},
	},
	{
		name:  "a type parameter in the machinery",
		files: map[string]string{"internal/core/a.go": "// Package core is one.\npackage core\nfunc get[K any]() {}\n"},
		want:  "internal/core/a.go:3: internal/core has no type parameters",
	},
	{
		name: "a cast to a type of the machinery",
		files: map[string]string{"node/a.go": `// Package node is one.
package node
import "github.com/quorate/quorate/internal/core"
var handle = (*core.Handle)(view)
`},
		want: "node/a.go:4: convert between the root package and core",
	},
	{
		name: "a call of a hook",
		files: map[string]string{"node/a.go": `// Package node is one.
package node
import "github.com/quorate/quorate/internal/core"
var handle = core.Hooks.HandleOf(view)
`},
		want: "node/a.go:4: convert between the root package and core",
	},
	{
		name: "an init function",
		files: map[string]string{"node/a.go": `// Package node is one.
package node
func init() { start() }
`},
		want: "node/a.go:3: an init function may only set the hooks",
	},
	{
		name: "an init function that changes another package",
		files: map[string]string{"node/a.go": `// Package node is one.
package node
import "net/http"
func init() { http.DefaultClient = nil }
`},
		want: "node/a.go:4: an init function may only set the hooks",
	},
	{
		name: "an init function may set a hook",
		files: map[string]string{"node/a.go": `// Package node is one.
package node
import "github.com/quorate/quorate/internal/sys/platform"
func init() { platform.Of = nil }
`},
	},
	{
		name: "a library that ends the process",
		files: map[string]string{"node/a.go": `// Package node is one.
package node
import "os"
func stop() { os.Exit(1) }
`},
		want: "os.Exit ends the process",
	},
	{
		name: "a library that ends the process with a log line",
		files: map[string]string{"node/a.go": `// Package node is one.
package node
import "log"
func stop() { log.Fatalf("over") }
`},
		want: "log.Fatalf ends the process",
	},
	{
		name: "the command line may end the process",
		files: map[string]string{"cli/a.go": `// Package cli is one.
package cli
import "os"
func stop() { os.Exit(1) }
`},
	},
	{
		name: "an exported function without a comment",
		files: map[string]string{"node/a.go": `// Package node is one.
package node

func Start() {}
`},
		want: "exported Start has no comment",
	},
	{
		name: "an exported method without a comment",
		files: map[string]string{"node/a.go": `// Package node is one.
package node

// Node is one.
type Node[T any] struct{}

func (n *Node[T]) Close() {}

type hidden struct{}

func (hidden) Close() {}
`},
		want: "exported Close has no comment",
	},
	{
		name: "an exported type without a comment in a group that has one",
		files: map[string]string{"node/a.go": `// Package node is one.
package node

// These are types.
type (
	Node struct{}
	hidden struct{}
)
`},
		want: "exported Node has no comment",
	},
	{
		name: "constants share the comment of their group",
		files: map[string]string{"node/a.go": `// Package node is one.
package node

// The roles.
const (
	Leader = 1
	Follower = 2
)
`},
	},
	{
		name: "an exported constant without a comment",
		files: map[string]string{"node/a.go": `// Package node is one.
package node

const (
	Leader = 1 // orders the log
	Follower = 2
)
`},
		want: "exported Follower has no comment",
	},
	{
		name:  "a package without a comment",
		files: map[string]string{"node/a.go": "package node\n"},
		want:  "node: no package comment",
	},
	{
		name:  "a package with a comment that does not name it",
		files: map[string]string{"node/a.go": "// This is the node.\npackage node\n"},
		want:  "node: no package comment",
	},
}
