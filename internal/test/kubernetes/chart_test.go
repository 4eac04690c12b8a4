//go:build long

package kubernetes

import (
	"flag"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

// TestChart runs the scenarios side by side, and then the deletions.
func TestChart(t *testing.T) {
	if *load == "" {
		t.Skip("runs with .ci/run kubernetes")
	}
	archives, err := filepath.Glob(filepath.Join(*kit, "images", "*.tar"))
	must(t, err)
	for _, archive := range archives {
		mustExecute(t, "sh", "-c", *load+` "$0"`, archive)
	}
	m := readManual(t)
	t.Run("scenario", func(t *testing.T) {
		for name, scenario := range map[string]func(*namespace){
			"install": install, "upgrade": upgrade, "sick-pod": sickPod, "scale": scale, "rescale": rescale, "restore": restore, "secret": newSecret,
			"own-certificate": ownCertificate,
		} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				scenario(newNamespace(t, m))
			})
		}
	})
	if runsAll := !strings.Contains(flag.Lookup("test.run").Value.String(), "/"); runsAll && !t.Failed() {
		m.mustBeUsedUp(t)
	}
	t.Run("deletion", func(t *testing.T) { testDeletions(t, m) })
}

var noteCommand = regexp.MustCompile(`(?m)^  (kubectl|helm) .*$`)

// install covers the notes, a lost leader, a restart, an installation over kept volumes, and the loss of all volumes.
func install(n *namespace) {
	n.follow("Install", 0, 1)
	n.startCounter()
	notes := noteCommand.FindAllString(n.run("helm get notes quorate"), -1)
	n.prints(strings.Join(notes, "\n"), "3 of 3 voters answer")
	n.prints("kubectl exec quorate-0 -- quorate users", "~app:*")
	n.follow("Forwarded ports", 0)
	n.run("test -s state.qbk")

	n.run("kubectl exec quorate-0 -- quorate members make-leader quorate-1 --timeout 1m")
	n.oneAtATime(func() {
		n.run("kubectl delete pod quorate-1")
		n.awaitVoters(3)
	})
	n.stillCounts()

	n.oneAtATime(func() {
		n.run("kubectl rollout restart statefulset/quorate; kubectl rollout status statefulset/quorate")
	})
	n.stillCounts()

	n.follow("Uninstall", 0)
	if left := n.run("kubectl get pods --output name"); left != "pod/counter" {
		n.t.Fatalf("after the uninstall, the pods are %q", left)
	}
	n.follow("Uninstall", 1)
	n.stillCounts()

	n.follow("Uninstall", 0)
	n.run("kubectl delete pvc " + voters)
	n.run("helm install quorate " + chart + " --set image=" + currentImage)
	for _, pod := range []string{"quorate-0", "quorate-1", "quorate-2"} {
		n.await("kubectl logs "+pod, " init")
	}
	n.refuses("kubectl wait pod "+voters+" --for condition=Ready --timeout 20s", "timed out")
}

// upgrade goes from the chart and the program of the previous release to these, and back.
func upgrade(n *namespace) {
	n.installReleased("observers.replicas=1,image=" + releasedImage)
	n.startCounter()
	const listVolumes = `kubectl get pvc --output 'jsonpath={range .items[*]}{.metadata.name} {.metadata.uid} {.spec.volumeName}{"\n"}{end}'
		kubectl exec quorate-0 -- quorate members --output json --timeout 1m | grep -o '"id": *"[^"]*"' | sort`
	n.awaitVoters(3)
	volumes := n.run(listVolumes)
	runs := func(image string) {
		n.t.Helper()
		n.prints("kubectl get pods --selector app.kubernetes.io/name=quorate --output 'jsonpath={..spec.containers[0].image} '",
			strings.TrimSpace(strings.Repeat(image+" ", 4)))
		n.awaitVoters(3)
		if now := n.run(listVolumes); now != volumes {
			n.t.Fatalf("the claims and the members were\n%s\nand are\n%s", volumes, now)
		}
		n.stillCounts()
	}

	n.oneAtATime(func() { n.follow("Upgrade and roll back", 0) })
	runs(currentImage)
	n.run("helm test quorate --logs")
	n.oneAtATime(func() { n.follow("Upgrade and roll back", 1) })
	runs(releasedImage)

	// The hook of this release waits beside a voter of the previous release.
	n.run("kubectl set image pod/quorate-2 quorate=" + currentImage)
	n.await("kubectl get pod quorate-2 --output 'jsonpath={..restartCount} {..ready}'", "1 true")
	n.awaitVoters(3)
	n.crash("quorate-0")
	n.run("kubectl rollout restart statefulset/quorate")
	n.keepsWaiting("quorate-2", func() {})
	n.follow("A sick pod during an update", 1)
	runs(releasedImage)
}

// awaitsFirst is in the log of a pod whose hook waits for quorate-0.
const awaitsFirst = `"awaited":"quorate-0"`

// keepsWaiting fails the test unless a pod waits for quorate-0 much longer than it would if all pods had been deleted.
func (n *namespace) keepsWaiting(pod string, meanwhile func()) {
	n.t.Helper()
	n.await("kubectl logs "+pod, awaitsFirst)
	const identify = " --output 'jsonpath={.metadata.uid} {..state.running.startedAt}'"
	container := n.run("kubectl get pod " + pod + identify)
	end := time.Now().Add(time.Minute)
	meanwhile()
	time.Sleep(time.Until(end))
	n.prints("kubectl get pod "+pod+identify, container)
	n.stillCounts()
}

// sickPod loses the leader without a replacement, and then tries an update and a drain.
func sickPod(n *namespace) {
	n.follow("Install", 0, 1)
	n.startCounter()
	n.run("kubectl exec quorate-0 -- quorate members make-leader quorate-0 --timeout 1m")
	n.crash("quorate-0")
	n.stillCounts()
	n.run("helm upgrade quorate " + chart + " --reuse-values --set resources.limits.memory=2Gi")
	n.keepsWaiting("quorate-2", func() {
		// A drain would also evict the pods of the other scenarios, so this is the request that it makes.
		n.refuses(`echo '{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "quorate-1"}}' |
			kubectl create --raw /api/v1/namespaces/`+n.name+`/pods/quorate-1/eviction --filename -`, "disruption budget")
		n.refuses("helm test quorate", "quorate-test-")
	})
	if out := n.follow("A sick pod during an update", 0); !strings.Contains(out, awaitsFirst) {
		n.t.Fatalf("the log does not name the sick pod: %s", out)
	}
	n.follow("A sick pod during an update", 1)
	n.prints("kubectl get pods "+voters+" --output 'jsonpath={..spec.containers[0].resources.limits.memory}'", "2Gi 2Gi 2Gi")
	n.run("helm test quorate")
	n.stillCounts()
}

// scale changes the numbers of voters and observers, and then loses and enlarges volumes.
func scale(n *namespace) {
	n.follow("Install", 0, 1)
	n.startCounter()
	n.follow("Scale", 0)
	n.awaitVoters(5)
	n.stillCounts()
	n.follow("Scale", 1)
	n.awaitVoters(3)
	n.stillCounts()
	n.follow("Scale", 2)
	n.run("kubectl exec quorate-0 -- quorate members --timeout 10m --wait quorate-observers-0=observer,quorate-observers-1=observer")
	n.run("helm test quorate")
	n.run("helm upgrade quorate " + chart + " --reuse-values --set observers.replicas=1 --wait; kubectl wait --for=delete pod/quorate-observers-1 --timeout 10m")
	n.stillCounts()

	const volumeOfSecond = "kubectl get pvc data-quorate-1 --output 'jsonpath={.spec.volumeName}'"
	lost := n.run(volumeOfSecond)
	n.follow("A lost volume", 0)
	if now := n.run(volumeOfSecond); now == lost {
		n.t.Fatalf("the pod still has the volume %s", now)
	}
	n.awaitVoters(3)
	n.stillCounts()

	const listPods = "kubectl get pods --selector app.kubernetes.io/name=quorate --output 'jsonpath={.items[*].metadata.uid}'"
	pods := n.run(listPods)
	n.follow("A larger volume", 0)
	n.prints(listPods, pods)
	n.prints("kubectl get pvc,statefulsets --output 'jsonpath={..spec.resources.requests.storage}'", strings.TrimSpace(strings.Repeat("20Gi ", 5+2)))
	n.stillCounts()
}

// rescale changes only the number of replicas, from three to five and back, twice. The second time, the added pods start on
// their old volumes, after the cluster has forgotten them. In between, one of them stands in for a voter.
func rescale(n *namespace) {
	n.installCurrent()
	n.startCounter()
	const upgrade = "helm upgrade quorate " + chart + " --reuse-values --wait --timeout 10m --set "
	const members = "kubectl exec quorate-0 -- quorate members --timeout 1m "
	n.run(upgrade + "'extraArgs={--replace-after=30s}'")
	const listVolumes = "kubectl get pvc data-quorate-3 data-quorate-4 --output 'jsonpath={.items[*].spec.volumeName}'"
	var volumes string
	for round := range 2 {
		n.run(upgrade + "replicas=5")
		n.await(members+"--wait healthy,quorate-3=standby,quorate-4=standby", "3 of 3 voters answer")
		if round == 0 {
			volumes = n.run(listVolumes)
			n.crash("quorate-1")
			n.await(members+"| grep -cE '^quorate-[34] .* (voter|leader) '", "1")
			n.run("kubectl delete pod quorate-1")
		}
		n.prints(listVolumes, volumes)
		n.awaitVoters(3)
		n.run(upgrade + "replicas=3; kubectl wait --for=delete pod/quorate-3 pod/quorate-4 --timeout 10m")
		n.stillCounts()
		n.await(members+"| grep -c '^quorate-[0-9] .*:7302 '", "3")
	}
}

// restore brings back one key, and then the whole cluster after all its volumes were deleted.
func restore(n *namespace) {
	n.follow("Install", 0, 1)
	n.startCounter()
	// All pods are on one node, so they can share any volume.
	n.create("{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: backups}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}")
	const quorate = "kubectl exec quorate-0 -- quorate --timeout 1m "
	n.run(quorate + "put color green")
	n.oneAtATime(func() { n.follow("Back up", 0) })
	n.follow("Scale", 2)
	n.await("kubectl exec quorate-0 -- quorate backup rows /backups/quorate", "green")

	// A restore loses the writes that are not archived yet. So the counter's user is locked out until a later write is in the archive.
	n.run(quorate + "users set shop off")
	n.run(quorate + "put last write")
	n.run(quorate + "delete color")
	const findDeletion = `kubectl exec quorate-0 -- quorate backup log /backups/quorate | grep 'delete kv "color"'`
	n.await(findDeletion, "color")
	n.env = append(n.env, "entry="+strings.Fields(n.run(findDeletion))[0])
	n.follow("Restore", 0)
	n.prints(quorate+"get color", "green")

	const listVolumes = "kubectl get pvc " + voters + " --output 'jsonpath={..volumeName}'"
	old := n.run(listVolumes)
	n.follow("Restore", 1, 2)
	for volume := range strings.FieldsSeq(n.run(listVolumes)) {
		if strings.Contains(" "+old+" ", " "+volume+" ") {
			n.t.Fatalf("the volume %s was kept", volume)
		}
	}
	n.prints("kubectl exec quorate-observers-1 -- quorate --timeout 1m get last", "write")
	n.run(quorate + "users set shop on")
	n.stillCounts()
}

func newSecret(n *namespace) {
	n.follow("Install", 0, 1)
	n.startCounter()
	const listContainers = "kubectl get pods " + voters + " --output 'jsonpath={..containerID}'"
	containers := n.run(listContainers)
	n.follow("A new secret", 0, 1)
	n.stillCounts()
	n.follow("A new secret", 0, 2)
	n.prints(listContainers, containers)
	n.prints("kubectl exec quorate-2 -- quorate ca", n.run("quorate ca --secret-file new.secret"))
	if strings.Contains(n.run("kubectl exec quorate-2 -- quorate ca"), n.run("quorate ca --secret-file old.secret")) {
		n.t.Fatal("the pods still have the old secret")
	}
	n.run("kubectl delete pod quorate-1") // it must connect with the new secret alone
	n.awaitVoters(3)
	n.stillCounts()
}
