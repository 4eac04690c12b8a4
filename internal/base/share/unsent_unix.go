//go:build linux || darwin

package share

import (
	"runtime"
	"syscall"
)

func limitUnsent(fd uintptr) {
	option := 25 // TCP_NOTSENT_LOWAT, which package syscall lacks for Linux
	if runtime.GOOS == "darwin" {
		option = 0x201
	}
	_ = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, option, unsentBytesMax) // it fails unless this is TCP
}
