//go:build !linux

package host

import "os"

func fdatasync(*os.File) error { return ErrNoSync }
