package procs

import (
	"errors"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/quorate/quorate/internal/test/testkit"
)

// seaweedIdentities are the keys of StartSeaweedFS.
const seaweedIdentities = `{"identities": [
	{"name": "full", "credentials": [{"accessKey": "full", "secretKey": "secret"}], "actions": ["Read", "Write", "List"]},
	{"name": "blind", "credentials": [{"accessKey": "blind", "secretKey": "secret"}], "actions": ["Write", "List"]},
	{"name": "anonymous", "actions": ["List"]}
]}`

// StartSeaweedFS runs an S3 server on 127.0.0.1 until the test ends, and returns its URL. It has the bucket "backups"
// and checks signatures. The key "full" may read, write and list, and "blind" may not read; the secret of both is
// "secret". Anyone may list. It skips the test below the soak size, and if there is no weed.
func StartSeaweedFS(t testing.TB) (endpoint string) {
	t.Helper()
	if !testkit.Soaking() {
		t.Skip("it needs SeaweedFS: run .ci/run s3")
	}
	weed, dir := testkit.Program(t, "weed"), t.TempDir()
	identities := filepath.Join(dir, "identities.json")
	if err := os.WriteFile(identities, []byte(seaweedIdentities), 0o600); err != nil {
		t.Fatal(err)
	}
	args := []string{
		"-logtostderr", "server", "-s3", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false", "-s3.port.iceberg=0",
		"-dir=.", "-s3.config=" + identities, "-filer.localSocket=filer.sock", "-s3.localSocket=s3.sock",
		"-master.volumeSizeLimitMB=1024", "-volume.max=100", "-volume.minFreeSpace=0",
	}
	urls := map[string]string{}
	for _, server := range []string{"master", "volume", "filer", "s3"} {
		_, port, _ := net.SplitHostPort(testkit.FreeAddr(t))
		_, grpcPort, _ := net.SplitHostPort(testkit.FreeAddr(t))
		args = append(args, "-"+server+".port="+port, "-"+server+".port.grpc="+grpcPort)
		urls[server] = "http://127.0.0.1:" + port
		t.Cleanup(func() { _ = os.Remove("/tmp/seaweedfs-" + server + "-grpc-" + grpcPort + ".sock") }) // no flag moves it
	}
	server := New(t, weed, args...)
	server.Dir = dir
	server.Env = []string{"HOME=" + dir, "TMPDIR=" + dir} // it would read the settings and keys of the user
	server.MustStart()
	awaitStatus(t, http.MethodPost, urls["filer"]+"/buckets/backups/", http.StatusCreated) // a bucket is a folder
	// The master delays writes, and every volume but the first, for 15 s after its start.
	awaitStatus(t, http.MethodGet, urls["master"]+"/vol/grow?collection=backups&count=2", http.StatusOK)
	awaitStatus(t, http.MethodGet, urls["s3"]+"/backups/key", http.StatusForbidden)
	return urls["s3"]
}

func awaitStatus(t testing.TB, method, url string, status int) {
	t.Helper()
	testkit.WaitFor(t, method+" "+url, func() error {
		request, err := http.NewRequestWithContext(testkit.Context(t), method, url, nil)
		if err != nil {
			return err
		}
		request.Close = true
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		if response.StatusCode != status {
			return errors.New(response.Status)
		}
		return nil
	})
}
