package core

import (
	"cmp"
	"fmt"
	"runtime/debug"
	"strings"
	"sync"
)

// versionBytesMax bounds a stated version, which is part of each member's profile and of each backup.
const versionBytesMax = 64

// ProgramVersion is the part of quorate.ProgramVersion.
type ProgramVersion string

func (v ProgramVersion) addTo(s *Service) error {
	switch text := string(v); {
	case len(text) > versionBytesMax || strings.ContainsFunc(text, func(r rune) bool { return r < ' ' || r > '~' }):
		return fmt.Errorf("quorate.ProgramVersion(%.80q): a version has at most %d printable ASCII characters", text, versionBytesMax)
	case s.version != "" && text != "" && s.version != text:
		return fmt.Errorf("quorate.ProgramVersion is listed twice, with %q and %q: remove one", s.version, text)
	}
	s.version = cmp.Or(string(v), s.version)
	return nil
}

// statedVersion returns the version that the service states, or else the first one that an included service states.
func (s *Service) statedVersion() string {
	version := s.version
	for _, in := range s.included {
		version = cmp.Or(version, in.statedVersion())
	}
	return version
}

// ProgramVersion returns the version of the program, "" if it is not known. The service may be nil.
func (s *Service) ProgramVersion() string {
	if s == nil {
		return builtVersion()
	}
	return cmp.Or(s.statedVersion(), builtVersion())
}

// builtVersion returns the version of the main module. ReadBuildInfo parses the list of all modules, which is slow.
var builtVersion = sync.OnceValue(func() string {
	if build, ok := debug.ReadBuildInfo(); ok {
		return build.Main.Version
	}
	return ""
})
