package member

import (
	"os"
	"runtime/pprof"
)

// profile is the file of the CPU profile that this process is writing, or nil.
var profile *os.File

// switchProfile ends the current CPU profile. Unless name is empty, the next one begins in that file.
func switchProfile(name string) (err error) {
	if profile != nil {
		pprof.StopCPUProfile()
		err = profile.Close()
		profile = nil
	}
	if err != nil || name == "" {
		return err
	}
	if profile, err = os.Create(name); err != nil {
		return err
	}
	return pprof.StartCPUProfile(profile)
}
