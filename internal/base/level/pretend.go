package level

import "sync/atomic"

// pretending is set by PretendNext, and never cleared.
var pretending atomic.Bool

// PretendNext returns the level after Max, and makes the decoders of this process accept it, with the formats of Max.
// Only tests call it, to run an upgrade before the next level exists. A node supports the pretended level only if
// platform.Platform.LevelMax says so, and any other node refuses it as it would refuse the real one.
func PretendNext() int {
	pretending.Store(true)
	return Max + 1
}

// Decodable returns the highest level that a decoder accepts. It is Max, unless a test has called PretendNext.
func Decodable() int {
	if pretending.Load() {
		return Max + 1
	}
	return Max
}
