package platform

import (
	"io"
	"math/rand/v2"
	"os"
	"runtime"
	"sync"

	"github.com/cespare/xxhash/v2"
)

// ProgramHash identifies the running program by a version and the content of its executable. A corrected program often has the same version,
// such as "(devel)", and in a container image also the same date. An executable that cannot be read counts as another one at each start.
func ProgramHash(version string) uint64 { return executableHash() ^ xxhash.Sum64String(version) }

var executableHash = sync.OnceValue(func() uint64 {
	path, _ := os.Executable() // Open fails for the empty path
	if runtime.GOOS == "linux" {
		path = "/proc/self/exe" // a deployment may have replaced the file under its name
	}
	file, err := os.Open(path)
	if err != nil {
		return rand.Uint64()
	}
	defer file.Close()
	digest := xxhash.New()
	if _, err := io.Copy(digest, file); err != nil {
		return rand.Uint64()
	}
	return digest.Sum64()
})
