//go:build !linux

package main

import (
	"errors"
	"os"
)

func allocatedBytes(string) (int64, error) { return 0, errors.ErrUnsupported }

func dropCached(*os.File) error { return errors.ErrUnsupported }
