//go:build !unix

package share

import "math"

// descriptors returns the limit of open files, which there is none of here.
func descriptors() int { return math.MaxInt32 }
