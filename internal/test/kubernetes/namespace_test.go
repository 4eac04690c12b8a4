//go:build long

package kubernetes

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"
)

const (
	// patience bounds a script or a wait that is not about time. Many pods share a small machine.
	patience = 15 * time.Minute
	// pollInterval is long, because each poll starts kubectl.
	pollInterval = 2 * time.Second
)

// voters selects the pods and claims of the voters.
const voters = "--selector app.kubernetes.io/instance=quorate"

// namespace is a user's shell, whose kubeconfig leads to a new namespace with the Pod Security level restricted. Its folder has
// this chart at deploy/, and the chart of the previous release at released/deploy/.
type namespace struct {
	t      *testing.T
	name   string
	manual *manual
	dir    string
	env    []string
}

func newNamespace(t *testing.T, m *manual) *namespace {
	folder, err := filepath.Abs(*kit)
	must(t, err)
	n := &namespace{t: t, name: "quorate-test-" + strings.ToLower(rand.Text()[:8]), manual: m, dir: t.TempDir()}
	must(t, os.CopyFS(n.dir, os.DirFS(filepath.Join(folder, "current"))))
	must(t, os.CopyFS(filepath.Join(n.dir, "released"), os.DirFS(filepath.Join(folder, "released"))))
	config, err := exec.Command("kubectl", "config", "view", "--minify", "--flatten").Output()
	must(t, err)
	kubeconfig := filepath.Join(n.dir, "kubeconfig")
	must(t, os.WriteFile(kubeconfig, config, 0o600))
	n.env = append(os.Environ(), "KUBECONFIG="+kubeconfig, "PATH="+filepath.Join(folder, "bin")+":"+os.Getenv("PATH"))

	n.run("kubectl config set-context --current --namespace " + n.name)
	n.create(fmt.Sprintf("{apiVersion: v1, kind: Namespace, metadata: {name: %s, labels: {pod-security.kubernetes.io/enforce: restricted}}}", n.name))
	t.Cleanup(func() {
		if t.Failed() {
			n.describe()
		}
		n.run("kubectl delete namespace --ignore-not-found --wait=false " + n.name)
	})
	return n
}

// try runs a script up to its first failing command, and returns its output. The error has the standard error too.
func (n *namespace) try(script string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience) // also in a cleanup
	defer cancel()
	const endJobs = `trap 'kill $(jobs -p) 2>/dev/null || true' EXIT` + "\n"
	cmd := exec.CommandContext(ctx, "bash", "-e", "-o", "pipefail", "-c", endJobs+script)
	cmd.Dir = n.dir
	cmd.Env = n.env
	cmd.WaitDelay = time.Minute
	var log strings.Builder
	cmd.Stderr = &log
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s\n%w\n%s%s", script, err, out, &log)
	}
	return strings.TrimSpace(string(out)), err
}

func (n *namespace) run(script string) string {
	n.t.Helper()
	out, err := n.try(script)
	must(n.t, err)
	return out
}

// follow runs some blocks below a heading of the manual, in one shell.
func (n *namespace) follow(heading string, blocks ...int) string {
	n.t.Helper()
	began := time.Now()
	out := n.run(n.manual.script(n.t, heading, blocks...))
	n.t.Logf("%s %v: %.0f s", heading, blocks, time.Since(began).Seconds())
	return out
}

func (n *namespace) create(object string) {
	n.t.Helper()
	n.run("kubectl create --filename - <<END\n---\n" + object + "\nEND")
}

// prints fails the test unless the output of a script has a text.
func (n *namespace) prints(script, want string) {
	n.t.Helper()
	if got := n.run(script); !strings.Contains(got, want) {
		n.t.Fatalf("%s prints %q, want %q", script, got, want)
	}
}

// refuses fails the test unless a script fails, and prints a text.
func (n *namespace) refuses(script, want string) {
	n.t.Helper()
	if _, err := n.try(script); err == nil || !strings.Contains(err.Error(), want) {
		n.t.Fatalf("%s ends with %v, want a failure with %q", script, err, want)
	}
}

// await repeats a script until it prints a text.
func (n *namespace) await(script, want string) {
	n.t.Helper()
	for end := time.Now().Add(patience); ; time.Sleep(pollInterval) {
		got, err := n.try(script)
		if err == nil && strings.Contains(got, want) {
			return
		}
		if time.Now().After(end) {
			n.t.Fatalf("%s prints %q, want %q: %v", script, got, want, err)
		}
	}
}

func (n *namespace) describe() {
	out, err := n.try(`set +e
		kubectl get pods,pvc,statefulsets
		kubectl get events --sort-by .lastTimestamp | tail -n 30
		for pod in $(kubectl get pods --output name); do kubectl logs --prefix --all-containers --tail 20 "$pod"; done`)
	n.t.Log(out, err)
}

const createSecret = "quorate secret > cluster.secret; kubectl create secret generic quorate --from-file secret=cluster.secret"

// installReleased installs the chart of the previous release, founds the cluster, and waits for its pods.
func (n *namespace) installReleased(settings string) {
	n.t.Helper()
	n.run(createSecret)
	n.run(fmt.Sprintf("helm install quorate released/%s --set %s", chart, settings))
	n.found()
}

// installCurrent installs this chart, founds the cluster, and waits for its pods. Unlike the manual, it starts no other pods.
func (n *namespace) installCurrent() {
	n.t.Helper()
	n.run(createSecret)
	n.run(fmt.Sprintf("helm install quorate %s --set image=%s", chart, currentImage))
	n.found()
}

// found runs init, and waits for the pods of the voters and the observers.
func (n *namespace) found() {
	n.t.Helper()
	n.await("kubectl exec quorate-0 -- quorate init", " leads")
	n.run(fmt.Sprintf("for set in $(kubectl get statefulsets --output name); do kubectl rollout status $set --timeout %v; done", patience))
}

// crash keeps a voter down until its pod is deleted, by giving the pod an image that exits.
func (n *namespace) crash(pod string) {
	n.t.Helper()
	n.run(fmt.Sprintf("kubectl set image pod/%s quorate=%s", pod, counterImage))
	n.await("kubectl logs "+pod, "this is not a node")
}

// awaitVoters waits until the cluster is healthy, and the first pods vote.
func (n *namespace) awaitVoters(count int) {
	n.t.Helper()
	wanted := "healthy"
	for i := range count {
		wanted += fmt.Sprintf(",quorate-%d=voter", i)
	}
	n.await("kubectl exec quorate-0 -- quorate members --timeout 1m --wait "+wanted, fmt.Sprintf("%d of %[1]d voters answer", count))
}

// startCounter creates the manual's user, and the pod that increments a counter as that user.
func (n *namespace) startCounter() {
	n.t.Helper()
	n.follow("Connect an application", 0)
	n.create(`{apiVersion: v1, kind: Pod, metadata: {name: counter}, spec: {restartPolicy: Never, terminationGracePeriodSeconds: 1,
  securityContext: {runAsNonRoot: true, runAsUser: 65532, seccompProfile: {type: RuntimeDefault}},
  volumes: [{name: shop, secret: {secretName: shop}}],
  containers: [{name: counter, image: "` + counterImage + `", volumeMounts: [{name: shop, mountPath: /shop}],
    securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}}]}}`)
	n.await("kubectl logs counter", "1\n2\n")
}

// stillCounts waits until the counter has risen further. The pod checks each value, so the counter has been exact up to then.
func (n *namespace) stillCounts() {
	n.t.Helper()
	first := 0
	for end := time.Now().Add(patience); time.Now().Before(end); time.Sleep(pollInterval) {
		last := n.run("kubectl logs counter --tail 1")
		if strings.Contains(last, "the counter is") {
			n.t.Fatal(last)
		}
		switch value, err := strconv.Atoi(last); {
		case err != nil: // a failed call, which the pod repeats
		case first == 0:
			first = value
		case value > first+1: // the next value may have been under way
			n.t.Logf("the counter is exact at %d", value)
			return
		}
	}
	n.t.Fatal("the counter does not rise")
}

// oneAtATime fails the test if two of the three voters' containers are ever stopped together while change runs.
func (n *namespace) oneAtATime(change func()) {
	n.t.Helper()
	const format = `{.type} {.object.metadata.name} {.object.status.containerStatuses[0].state.running.startedAt}{"\n"}`
	events := filepath.Join(n.t.TempDir(), "events")
	ctx, cancel := context.WithCancel(n.t.Context())
	defer cancel()
	watch := exec.CommandContext(ctx, "bash", "-c",
		fmt.Sprintf("exec kubectl get pods %s --watch --output-watch-events --output jsonpath='%s' > %s", voters, format, events))
	watch.Env = n.env
	must(n.t, watch.Start())
	n.await("grep -c ADDED "+events, "3")
	change()
	cancel()
	if _ = watch.Wait(); watch.ProcessState.Exited() { // Wait reports the kill
		n.t.Fatal("the watch of the pods has ended early")
	}

	stopped := make(map[string]bool)
	stops := 0
	for line := range strings.Lines(mustRead(n.t, events)) {
		fields := strings.Fields(line)
		if pod := fields[1]; fields[0] != "DELETED" && len(fields) == 3 {
			delete(stopped, pod)
		} else {
			stopped[pod] = true
			stops++
		}
		if len(stopped) > 1 {
			n.t.Fatalf("two voters were stopped at a time:\n%s", mustRead(n.t, events))
		}
	}
	if stops == 0 {
		n.t.Fatal("no voter was stopped")
	}
}
