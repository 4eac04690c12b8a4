//go:build linux && soak

package check

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	cryptorand "crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/test/procs"
	"github.com/quorate/quorate/internal/test/testkit"
)

// startAPIServer runs kube-apiserver on a cluster, and returns kubectl for its namespace t.
func startAPIServer(t *testing.T, c *cluster) tool {
	dir, addr := t.TempDir(), testkit.FreeAddr(t)
	host, port, _ := net.SplitHostPort(addr)
	key, err := ecdsa.GenerateKey(elliptic.P256(), cryptorand.Reader)
	must(t, err)
	encoded, err := x509.MarshalECPrivateKey(key)
	must(t, err)
	keyFile := writeFile(t, dir, "key", string(pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: encoded})))
	procs.Start(t, testkit.Program(t, "kube-apiserver"), "--etcd-servers", "http://"+strings.Join(c.endpoints, ",http://"),
		"--bind-address", host, "--advertise-address", host, "--secure-port", port, "--endpoint-reconciler-type", "none",
		"--cert-dir", dir, "--token-auth-file", writeFile(t, dir, "tokens", "test,admin,1,system:masters"), "--authorization-mode", "RBAC",
		"--service-account-key-file", keyFile, "--service-account-signing-key-file", keyFile, "--service-account-issuer", "https://"+addr,
		"--service-cluster-ip-range", "10.96.0.0/24", "--etcd-compaction-interval", "10s", "--event-ttl", "5s").WaitListening(addr)
	return tool{t: t, args: []string{testkit.Program(t, "kubectl"), "--kubeconfig", os.DevNull, "--cache-dir", dir, "--server", "https://" + addr,
		"--certificate-authority", filepath.Join(dir, "apiserver.crt"), "--token", "test", "--namespace", "t"}}
}

const catDefinition = `{"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": {"name": "cats.example.com"},
	"spec": {"group": "example.com", "scope": "Cluster", "names": {"plural": "cats", "kind": "Cat"},
		"versions": [{"name": "v1", "served": true, "storage": true, "schema": {"openAPIV3Schema": {"type": "object"}}}]}}`

func configMaps(first, last int) (objects string) {
	for i := first; i <= last; i++ {
		objects += fmt.Sprintf(`{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "m%d"}, "data": {"n": "%[1]d"}}`, i)
	}
	return objects
}

func TestAPIServer(t *testing.T) {
	c := startExample(t, 3)
	kubectl := startAPIServer(t, c)
	const create, created = "create --validate=false -f -", " created\n$"
	kubectl.soon("get --raw /readyz", "^ok$")
	kubectl.want("create namespace t", created)
	kubectl.want("create deployment d --image none", created)
	kubectl.want("scale deployment d --replicas 3", "scaled")
	kubectl.want("create service clusterip s --tcp 80", created)
	kubectl.reading(catDefinition).want(create, created)
	kubectl.reading(`{"apiVersion": "example.com/v1", "kind": "Cat", "metadata": {"name": "c"}}`).soon("apply -f -", "created|unchanged")
	kubectl.reading(`{"apiVersion": "v1", "kind": "Event", "metadata": {"name": "e"}, "involvedObject": {"namespace": "t"}}`).want(create, created)

	watch := kubectl.start("get configmaps --watch -o name")
	kubectl.reading(configMaps(1, 100)).want(create, `^(.* created\n){100}$`)
	rest := "create --validate=false -f " + writeFile(t, t.TempDir(), "maps.json", configMaps(101, 300))
	creating := kubectl.start(rest)
	creating.WaitFor("the first creation", func() error {
		if creating.Output() == "" {
			return errors.New("no output")
		}
		return nil
	})
	c.killLeader()
	if creating.Wait(testkit.Timeout) != nil { // a request to the killed node fails
		t.Logf("%d of 200 creations succeeded at the first attempt", strings.Count(creating.Output(), " created"))
		kubectl.run(rest)
	}
	const allMaps = `^(configmap/m\d+\n){300}$`
	kubectl.want("get configmaps --chunk-size 37 -o name", allMaps)
	await(t, allMaps, watch.Output)
	if distinct := slices.Compact(slices.Sorted(strings.Lines(watch.Output()))); len(distinct) != 300 {
		t.Errorf("the watch has seen %d of 300 objects", len(distinct))
	}

	outdated := kubectl.run("get configmap m1 -o json")
	kubectl.want("label configmap m1 a=b", "labeled")
	kubectl.reading(outdated).want("replace -f -", "Conflict")
	kubectl.soon("get events -o name", "^$")
	kubectl.soon("get --raw /api/v1/configmaps?resourceVersion=5&resourceVersionMatch=Exact", "too old")
	for _, size := range []int{1_000_000, 1 << 20} {
		kubectl.want(fmt.Sprintf("create configmap large%d --from-file %s", size, writeFile(t, t.TempDir(), "data", strings.Repeat("x", size))), created)
	}
	kubectl.want("get --raw /readyz", "^ok$")
}
