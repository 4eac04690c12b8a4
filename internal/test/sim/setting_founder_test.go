package sim_test

import (
	"time"

	"github.com/quorate/quorate/server"
)

// The cluster grows from n0, which keeps Config.Alone in its command, even on a new disk.
var _ = register(feature{
	name: "founder", class: classSetting, nodesMin: 2,
	configure: func(l *process, config *server.Config) {
		p := l.machine
		if p.index == 0 && (p.starts == 1 || canHearCluster(p)) {
			config.Node.Alone, config.Node.Join = true, nil
		}
	},
})

// canHearCluster reports whether the other members have had time to miss a node, and can reach its address. Otherwise a
// founder without its disk cannot know of its cluster, and the operator must give it Config.Join.
func canHearCluster(p *machine) bool {
	w := p.sim
	o := w.observed()
	members, _ := w.newestConfiguration()
	return !w.restored.Load() && p.address == addr(p.index) && w.nodesIn(members, p) > 0 &&
		o.processes[p.index] == nil && o.now-o.changed > 3*time.Second && o.condition == w.condition() &&
		o.leader != nil && o.slowest == 0 && o.stalled == 0 && o.isConnected(o.voters|1<<p.index)
}
