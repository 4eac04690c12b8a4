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

// layers is the layer of every package. A package imports packages of lower layers
// only. A folder that is not listed belongs to the nearest package above it.
var layers = map[string]int{
	"internal/base/invariant":     -6,
	"internal/base/backoff":       -6,
	"internal/types/jsonwire":     -6,
	"internal/text/notation":      -6,
	"internal/text/textfile":      -6,
	"internal/types/gotype":       -5,
	"internal/base/level":         -5,
	"internal/base/logtime":       -5,
	"internal/acl":                -5,
	"internal/types/index":        -5,
	"internal/base/session":       -5,
	"internal/base/share":         -5,
	"internal/stats":              -5,
	"values":                      -4,
	"internal/types/codec":        -3,
	"internal/types/shape":        -3,
	"internal/types/args":         -2,
	"internal/types/schema":       -2,
	"internal/engine":             -1,
	".":                           0,
	"internal/sys/boottime":       0,
	"internal/base/watermark":     0,
	"internal/sys/crosssite":      0,
	"internal/base/deadline":      0,
	"internal/sys/job":            0,
	"internal/replication/linger": 0,
	"internal/sys/ports":          0,
	"internal/sys/rawconn":        0,
	"internal/text/progress":      0,
	"internal/resp":               0,
	"internal/sys/tlsconn":        0,
	"pki":                         0,
	"internal/text/glob":          0,
	"internal/test/testkit":       0,

	"internal/bridge":       1,
	"internal/redis/lua":    1,
	"internal/sys/platform": 1,
	"internal/test/seeds":   1,
	"internal/test/wallets": 1,

	"internal/sys/atomicfile":   2,
	"auth":                      2,
	"lease":                     2,
	"internal/state/admission":  2,
	"internal/calls/usercode":   2,
	"internal/redis/collection": 2,
	"internal/storage/reread":   2,
	"internal/storage/resync":   2,

	"kv":                             3,
	"httpapi":                        3,
	"internal/calls/entry":           3,
	"internal/test/inmem":            3,
	"internal/calls/retry":           3,
	"internal/storage/wal":           3,
	"internal/replication/transport": 3,
	"internal/storage/memtable":      3,

	"client":                         4,
	"respapi":                        4,
	"internal/storage":               4,
	"internal/ops/dump":              4,
	"internal/test/conformance":      4,
	"internal/test/memdisk":          4,
	"internal/test/sample":           4,
	"internal/test/memnet":           4,
	"internal/replication/batch":     4,
	"internal/replication/readindex": 4,
	"internal/state/waiting":         4,

	"kv/redis":                    5,
	"internal/state/statemachine": 5,
	"internal/ops/loadgen":        5,

	"internal/replication/raftgroup": 6,
	"internal/state/feed":            6,

	"internal/replication/leaderjob": 6,

	"internal/replication/integrity": 7,

	"internal/replication/replica": 8,

	"node": 9,

	"backup":               10,
	"metrics":              10,
	"migrate":              10,
	"internal/ops/monitor": 10,
	"quoratetest":          10,

	"backup/s3": 11,
	"web":       11,

	"server": 12,

	"internal/demo": 13,

	"cli": 14,

	"cmd/quorate":             15,
	"examples":                15,
	"internal/test/redisdiff": 15,
	"examples/platform":       16,
	"examples/expiry":         16,
	"internal/test/api":       15,
	"internal/test/sim":       15,
	"internal/test/chaos":     15,
	"internal/test/mutation":  15,
	"internal/test/lint":      15,
}

// packageOf returns the listed package that a folder belongs to: the folder itself or
// the nearest one above it, but for package bridge, which holds unrelated ones.
func packageOf(folder string) (string, bool) {
	for pkg := folder; pkg != "."; pkg = path.Dir(pkg) {
		if _, ok := layers[pkg]; ok && (pkg == folder || pkg != "internal") {
			return pkg, true
		}
	}
	return folder, folder == "."
}

// checkPlaced finds folders that stand on no layer.
func checkPlaced(files []file) (broken []string) {
	seen := make(map[string]bool)
	for _, f := range files {
		if _, ok := packageOf(f.folder); !ok && !seen[f.folder] {
			seen[f.folder] = true
			broken = append(broken, fmt.Sprintf("%s: the folder is in no layer; add it to the table in internal/test/lint", f.folder))
		}
	}
	return broken
}

// checkLayers finds imports of a package on the same or a higher layer. Tests may
// look anywhere.
func checkLayers(files []file) (broken []string) {
	for _, f := range files {
		pkg, ok := packageOf(f.folder)
		if f.test || !ok {
			continue
		}
		for imported := range maps.Values(f.imports) {
			folder, ours := folderOf(imported)
			target, placed := packageOf(folder)
			if !ours || !placed || family(f.folder, folder) || layers[target] < layers[pkg] {
				continue
			}
			broken = append(broken, fmt.Sprintf("%s: %s of layer %d imports %s of layer %d",
				f.path, pkg, layers[pkg], target, layers[target]))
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

// family reports whether one of two folders contains the other. The root and internal do not
// count.
func family(a, b string) bool {
	return a != "." && b != "." && a != "internal" && b != "internal" && (strings.HasPrefix(a, b+"/") || strings.HasPrefix(b, a+"/"))
}

// stateOnly is the packages that know how the state and the log are stored.
var stateOnly = []string{"internal/storage", "internal/state/statemachine", "internal/calls/entry"}

// checkCommandLine finds imports of those packages in cli, which parses flags and prints. What the
// program does with the state, a library user must be able to do through a public package.
func checkCommandLine(files []file) (broken []string) {
	for _, f := range files {
		if pkg, _ := packageOf(f.folder); pkg != "cli" || f.test {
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
	{path: "github.com/minio/minio-go", packages: []string{"backup/s3"}},
	{path: "go.yaml.in/yaml", packages: []string{"cli"}, tests: true},
	{path: "github.com/spf13", packages: []string{"cli", "cmd/quorate"}},
	{
		path:     "github.com/cockroachdb/pebble",
		packages: []string{"internal/storage/wal", "internal/storage/reread", "internal/storage/resync", "internal/storage", "internal/replication/raftgroup", "internal/sys/platform", "internal/test/memdisk", "internal/demo", "node", "migrate", "quoratetest"},
		tests:    true,
	},
	{path: "github.com/anishathalye/porcupine", packages: []string{"quoratetest"}, tests: true},
}

// checkAlone finds imports of a technology outside the packages that know it.
func checkAlone(files []file) (broken []string) {
	for _, f := range files {
		pkg, _ := packageOf(f.folder)
		for imported := range maps.Values(f.imports) {
			for _, a := range alone {
				if !within(imported, a.path) || f.test && a.tests || slices.Contains(a.packages, pkg) {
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
