package usage

import (
	"fmt"
	"os"
)

// BytesRead returns how many bytes processes have read from files and sockets, including the page cache. It returns false
// if that is not known.
func BytesRead(pids ...int) (sum int64, ok bool) {
	for _, pid := range pids {
		io, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", pid))
		if err != nil {
			return 0, false
		}
		bytes, err := parseLine(io, "rchar:")
		if err != nil {
			return 0, false
		}
		sum += bytes
	}
	return sum, len(pids) > 0
}
