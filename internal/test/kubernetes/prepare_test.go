//go:build long

package kubernetes

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/test/procs"
	"github.com/quorate/quorate/internal/test/testkit"
)

var (
	dist = flag.String("dist", "", "folder of a release for this machine, from which TestPrepare fills -kit")
	kit  = flag.String("kit", "", "folder with the images, the charts, the manual and the program")
	load = flag.String("load", "", "command that loads an image archive into the cluster")
)

// The names of the images. The first one is the name in the manual.
const (
	currentImage  = "registry.example.com/quorate:TAG"
	releasedImage = "registry.example.com/quorate:previous"
	counterImage  = "registry.example.com/counter:test"
)

const (
	root  = "../../.."
	chart = "deploy/helm/quorate"
)

// TestPrepare fills the kit:
//
//	bin/quorate    the program of the image
//	docs/          the manual
//	current/       this chart, at its path in the repository
//	released/      the chart of the previous release, likewise
//	images/*.tar
func TestPrepare(t *testing.T) {
	if *dist == "" {
		t.Skip("runs with .ci/run kubernetes")
	}
	release := testkit.PreviousRelease(t)
	program := release.Program(t)
	source := t.TempDir()
	must(t, testkit.ExtractRelease(release.Commit, source))

	must(t, os.CopyFS(filepath.Join(*kit, "docs"), os.DirFS(filepath.Join(root, "docs"))))
	copyChart(t, root, "current")
	copyChart(t, source, "released")
	archives, err := filepath.Glob(filepath.Join(*dist, "quorate_*_linux_"+runtime.GOARCH+".tar.gz"))
	if err != nil || len(archives) != 1 {
		t.Fatalf("%s has the archives %q, want one: %v", *dist, archives, err)
	}
	must(t, os.Mkdir(filepath.Join(*kit, "bin"), 0o755))
	mustExecute(t, "tar", "-xf", archives[0], "-C", filepath.Join(*kit, "bin"), "--strip-components=1", "--wildcards", "--no-wildcards-match-slash", "quorate_*/quorate")

	const dockerfile = "deploy/container/Dockerfile"
	must(t, os.Mkdir(filepath.Join(*kit, "images"), 0o755))
	buildImage(t, currentImage, filepath.Join(root, dockerfile), *dist)
	buildImage(t, releasedImage, filepath.Join(source, dockerfile), packRelease(t, program))
	counter := filepath.Dir(procs.MustBuild(t, ".", "./testdata/counter"))
	mustWrite(t, filepath.Join(counter, "Dockerfile"), "FROM scratch\nCOPY counter /\nENTRYPOINT [\"/counter\"]\n")
	buildImage(t, counterImage, filepath.Join(counter, "Dockerfile"), counter)
}

// copyChart copies a chart with two changed defaults, so that the manual's commands can put many pods on one small machine.
func copyChart(t *testing.T, source, name string) {
	folder := filepath.Join(*kit, name, chart)
	must(t, os.CopyFS(folder, os.DirFS(filepath.Join(source, chart))))
	file := filepath.Join(folder, "values.yaml")
	values := mustRead(t, file)
	for old, changed := range map[string]string{
		"topologyKey: kubernetes.io/hostname": `topologyKey: ""`,
		"requests: {cpu: 250m, memory: 1Gi}":  "requests: {cpu: 70m, memory: 128Mi}",
	} {
		if !strings.Contains(values, old) {
			t.Fatalf("%s lacks %q", file, old)
		}
		values = strings.Replace(values, old, changed, 1)
	}
	mustWrite(t, file, values)
}

// packRelease returns a folder with the archive that the Dockerfile expects. The licenses and the SBOM are empty.
func packRelease(t *testing.T, program string) (folder string) {
	const name = "quorate_previous_linux_" + runtime.GOARCH
	folder = t.TempDir()
	files := filepath.Join(folder, name)
	must(t, os.Mkdir(files, 0o755))
	mustExecute(t, "install", program, files)
	mustWrite(t, filepath.Join(files, "LICENSES.txt"), "")
	mustWrite(t, filepath.Join(files, "sbom.cdx.json"), "")
	mustExecute(t, "tar", "-czf", files+".tar.gz", "-C", folder, name)
	return folder
}

// buildImage writes the archive of an image to the kit. The storage of buildah is temporary.
func buildImage(t *testing.T, name, dockerfile, context string) {
	storage := t.TempDir()
	buildah := func(args ...string) {
		mustExecute(t, "buildah", append([]string{"--root", storage + "/root", "--runroot", storage + "/run", "--storage-driver", "vfs"}, args...)...)
	}
	archive := filepath.Join(*kit, "images", strings.ReplaceAll(filepath.Base(name), ":", "-")+".tar")
	buildah("build", "--format", "docker", "--isolation", "chroot", "--tag", name, "--file", dockerfile, context)
	defer buildah("rmi", "--all") // without root, only buildah can remove the files of other users
	buildah("push", name, "docker-archive:"+archive+":"+name)
}

func mustExecute(t *testing.T, program string, args ...string) {
	t.Helper()
	cmd := exec.Command(program, args...)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
}

func mustRead(t *testing.T, file string) string {
	t.Helper()
	content, err := os.ReadFile(file)
	must(t, err)
	return string(content)
}

func mustWrite(t *testing.T, file, content string) {
	t.Helper()
	must(t, os.WriteFile(file, []byte(content), 0o644))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
