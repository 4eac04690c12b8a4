//go:build 386 || arm || mips || mipsle || mips64 || ppc64 || s390x

package platform

// A node counts the bytes of its memory and its files in int, and has never run on a big-endian machine.
// The compiler's error has the sentence. Packages quorate and client do not import this one.
const _ int = "a Quorate node needs a 64-bit little-endian CPU: amd64, arm64"
