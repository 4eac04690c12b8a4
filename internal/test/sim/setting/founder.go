package setting

import (
	"time"

	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/world"
	"github.com/quorate/quorate/server"
)

// The cluster grows from n0, which keeps Config.Alone in its command, even on a new disk.
var _ = feature.Register(feature.Feature{
	Name: "founder", Class: feature.ClassSetting, NodesMin: 2,
	Configure: func(l *world.Process, config *server.Config) {
		p := l.Machine
		if p.Index == 0 && !l.NeverVote && (p.Starts == 1 || canHearCluster(p)) {
			config.Node.Alone, config.Node.Join = true, nil
		}
	},
})

// canHearCluster reports whether the other members have had time to miss a node, and can reach its address. Otherwise a
// founder without its disk cannot know of its cluster, and the operator must give it Config.Join.
func canHearCluster(p *world.Machine) bool {
	w := p.World
	o := w.Observed()
	members, _ := w.NewestConfiguration()
	return !w.Restored.Load() && p.Address == world.Addr(p.Index) && w.NodesIn(members, p) > 0 &&
		o.Processes[p.Index] == nil && o.Now-o.Changed > 3*time.Second && o.Condition == w.Condition() &&
		o.Leader != nil && o.Slowest == 0 && o.Stalled == 0 && o.IsConnected(o.Voters|1<<p.Index)
}
