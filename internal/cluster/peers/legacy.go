package peers

import (
	"fmt"

	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/internal/cluster/peerinfo"
)

// Legacy(v0.4.0): this file handles peers that know no observers, and in the case of v0.2.0 no levels.

// replyTo returns the info for a node that has asked for it. Release v0.2.0 knows no levels, and would try to
// join forever. It does stop at a cluster of another service, and prints the name of that service.
func replyTo(asker, info peerinfo.Info) peerinfo.Info {
	if asker.Cluster == "" && asker.LevelMax == 0 && info.Level > level.First {
		// This text is part of the handshake, so it names v0.2.0 by its commit.
		info.Service += fmt.Sprintf(" at cluster level %d, which needs a release newer than 6dd6c22", info.Level)
	}
	return info
}

// relayed returns the profile without the fields that came with v0.3.0 and v0.4.0, which v0.2.0 drops when it passes it on.
func relayed(p peerinfo.Profile) peerinfo.Profile {
	p.Backups, p.Addrs = false, ""
	return p
}

// withObserverFields returns the profile with the fields that releases up to v0.4.0 drop when they pass it on, taken from
// another copy of it.
func withObserverFields(p, other peerinfo.Profile) peerinfo.Profile {
	if !p.KnowsObservers && other.KnowsObservers {
		p.NeverVote, p.KnowsObservers = other.NeverVote, true
	}
	return p
}

// isCopyOf reports whether the profile is another one, as any release passes it on.
func isCopyOf(p, original peerinfo.Profile) bool {
	p.NeverVote, p.KnowsObservers = original.NeverVote, original.KnowsObservers
	return p == original || p == relayed(original)
}
