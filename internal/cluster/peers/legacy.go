package peers

import (
	"fmt"

	"github.com/quorate/quorate/internal/base/level"
)

// replyTo returns the info for a node that has asked for it. Release v0.2.0 knows no levels, and would try to
// join forever. It does stop at a cluster of another service, and prints the name of that service.
func (info memberInfo) replyTo(asker memberInfo) memberInfo {
	if asker.Cluster == "" && asker.LevelMax == 0 && info.Level > level.First {
		// This text is part of the handshake, so it names v0.2.0 by its commit.
		info.Service += fmt.Sprintf(" at cluster level %d, which needs a release newer than 6dd6c22", info.Level)
	}
	return info
}

// relayed returns the profile as release v0.2.0 passes it on: without the fields that came later.
func (p Profile) relayed() Profile {
	p.Backups, p.Addrs = false, ""
	return p
}
