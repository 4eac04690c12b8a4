package cli

import (
	"testing"
	"testing/fstest"
)

func TestLowestLimit(t *testing.T) {
	machine := func() (uint64, error) { return 2000, nil }
	for want, files := range map[uint64]map[string]string{
		2000: {"memory.high": "9000\n", "a/b/memory.high": "max\n", "other/memory.high": "1\n"},
		500:  {"a/memory.high": "500\n", "a/b/memory.high": "700\n"},
		300:  {"memory.high": "300\n"}, // a container sees its own group as the root
	} {
		root := fstest.MapFS{"proc/self/cgroup": {Data: []byte("1:cpu:/other\n0::/a/b\n")}}
		for name, text := range files {
			root["sys/fs/cgroup/"+name] = &fstest.MapFile{Data: []byte(text)}
		}
		if got, err := lowestLimit(func() (uint64, error) { return memoryHigh(root) }, machine)(); got != want || err != nil {
			t.Errorf("with %q the limit is %d, %v; want %d", files, got, err, want)
		}
	}
}
