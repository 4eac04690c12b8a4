package lint_test

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
)

// module is the import path of the root package.
const module = "github.com/quorate/quorate"

// layers orders the groups of internal and the public packages, from the lowest layer to the highest. A package
// imports only from its own group and from lower layers. A folder belongs to the nearest listed folder above it.
var layers = [][]string{
	{"internal/base", "internal/stats", "internal/text"},
	{"internal/acl", "internal/resp"},
	{"internal/types"},
	{"internal/core"},
	{"."},
	{"internal/bridge", "internal/rowtool", "internal/sys", "pki"},
	{"internal/calls"},
	{"internal/redis"},
	{"internal/storage"},
	{"internal/state"},
	{"internal/replication"},
	{"internal/cluster"},
	{"auth", "lease", "node", "outbox"},
	{"rows"},
	{"backup", "client", "httpapi", "kv", "metrics", "migrate", "respapi"},
	{"internal/ops", "internal/test/memnet", "kv/redis"},
	{"quoratetest", "web"},
	{"server"},
	{"internal/demo"},
	{"cli"},
	{"cmd"},
	{"internal/test"},
	{"examples"},
}

// groupOf returns the listed folder that a folder belongs to, and its layer. The group is "" if there is none.
func groupOf(folder string) (group string, layer int) {
	if folder == "values" { // it is public, and stands between the packages of that group
		folder = "internal/types"
	}
	if layer := slices.IndexFunc(layers, func(groups []string) bool { return slices.Contains(groups, folder) }); layer >= 0 {
		return folder, layer
	}
	if parent := path.Dir(folder); parent != "." {
		return groupOf(parent)
	}
	return "", 0
}

// checkPlaced finds folders that stand on no layer. internal itself is such a folder, so it has no loose files.
func checkPlaced(files []file) (broken []string) {
	seen := make(map[string]bool)
	for _, f := range files {
		if group, _ := groupOf(f.folder); group == "" && !seen[f.folder] {
			seen[f.folder] = true
			broken = append(broken, fmt.Sprintf("%s: the folder is in no layer; move it into a group, or add it to the table in internal/test/lint", f.folder))
		}
	}
	return broken
}

// checkLayers finds imports of another group on the same or a higher layer. Tests may look anywhere.
func checkLayers(files []file) (broken []string) {
	for _, f := range files {
		group, layer := groupOf(f.folder)
		if f.test || group == "" {
			continue
		}
		for imported := range maps.Values(f.imports) {
			folder, ours := folderOf(imported)
			if target, targetLayer := groupOf(folder); ours && target != "" && target != group && targetLayer >= layer {
				broken = append(broken, fmt.Sprintf("%s: %s imports %s, which is not in a lower layer", f.path, group, target))
			}
		}
	}
	return broken
}

// folderOf is the folder of an imported package of this module.
func folderOf(imported string) (string, bool) {
	if imported == module {
		return ".", true
	}
	return strings.CutPrefix(imported, module+"/")
}

// stateOnly is the packages that know how the state and the log are stored.
var stateOnly = []string{"internal/storage", "internal/state/statemachine", "internal/calls/entry"}

// checkCommandLine finds imports of those packages in cli, which parses flags and prints. What the
// program does with the state, a library user must be able to do through a public package.
func checkCommandLine(files []file) (broken []string) {
	for _, f := range files {
		if !within(f.folder, "cli") || f.test {
			continue
		}
		for imported := range maps.Values(f.imports) {
			if slices.ContainsFunc(stateOnly, func(folder string) bool { return within(imported, module+"/"+folder) }) {
				broken = append(broken, fmt.Sprintf("%s: cli imports %s; put the feature into a public package", f.path, imported))
			}
		}
	}
	return broken
}

// executorOnly is the packages that work with any quorate.Executor.
var executorOnly = []string{"auth", "client", "httpapi", "kv", "lease", "outbox", "respapi", "rows", "internal/ops/dump", "internal/ops/loadgen"}

// partsOfNode is the packages that they must not import, although these are in lower layers.
var partsOfNode = []string{"internal/storage", "internal/state", "internal/replication", "internal/cluster", "node"}

func checkExecutorOnly(files []file) (broken []string) {
	for _, f := range files {
		if f.test || !withinAny(f.folder, executorOnly) {
			continue
		}
		for imported := range maps.Values(f.imports) {
			if folder, ours := folderOf(imported); ours && withinAny(folder, partsOfNode) {
				broken = append(broken, fmt.Sprintf("%s: %s imports %s, but must work without a node", f.path, f.folder, folder))
			}
		}
	}
	return broken
}

// alone names the packages that may import a technology.
var alone = []struct {
	path     string // of the module, or the beginning of several
	packages []string
	tests    bool // tests of any package may import it
}{
	{path: "github.com/HdrHistogram", packages: []string{"internal/ops/loadgen"}},
	{path: "github.com/yuin/gopher-lua", packages: []string{"internal/redis/lua"}},
	{path: "github.com/hashicorp/raft", packages: []string{"internal/replication/raftgroup"}},
	{path: "github.com/prometheus", packages: []string{"metrics", "server"}},
	{path: "github.com/aws", packages: []string{"backup/s3"}},
	{path: "golang.org/x/text", packages: []string{"internal/text/textfile"}, tests: true},
	{path: "go.yaml.in/yaml", packages: []string{"cli"}, tests: true},
	{path: "github.com/spf13", packages: []string{"cli", "cmd/quorate"}},
	{
		path:     "github.com/cockroachdb/pebble",
		packages: []string{"internal/storage", "internal/replication/raftgroup", "internal/sys/platform", "internal/test/memdisk", "internal/test/sim", "internal/demo", "internal/cluster/datadir", "node", "migrate", "quoratetest"},
		tests:    true,
	},
	{path: "github.com/anishathalye/porcupine", packages: []string{"quoratetest", "internal/test/sim/checker"}, tests: true},
}

// checkAlone finds imports of a technology outside the packages that know it.
func checkAlone(files []file) (broken []string) {
	for _, f := range files {
		for imported := range maps.Values(f.imports) {
			for _, a := range alone {
				if !within(imported, a.path) || f.test && a.tests || withinAny(f.folder, a.packages) {
					continue
				}
				broken = append(broken, fmt.Sprintf("%s: only %s may import %s",
					f.path, strings.Join(a.packages, ", "), imported))
			}
		}
	}
	return broken
}

// within says that an import path is prefix or lies below it.
func within(imported, prefix string) bool {
	return imported == prefix || strings.HasPrefix(imported, prefix+"/")
}

func withinAny(folder string, prefixes []string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return within(folder, prefix) })
}
