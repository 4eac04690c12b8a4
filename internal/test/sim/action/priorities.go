package action

import (
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/world"
	"github.com/quorate/quorate/server"
)

// priorities holds node.Config.LeaderPriority for the next start on each machine.
type priorities [plan.MachinesMax]atomic.Int64

// The operator restarts a node with a priority above all others.
var _ = feature.Register(feature.Feature{
	Name: "priorities", Class: feature.ClassAction, NodesMin: 2,
	Configure: func(l *world.Process, config *server.Config) {
		config.Node.LeaderPriority = int(world.StateOf[priorities](l.Machine.World)[l.Machine.Index].Load())
	},
	Inject: func(a *feature.Actor, f plan.Fault, target *world.Machine) {
		target.RestartWith(func() { world.StateOf[priorities](a.World)[target.Index].Store(int64(f.At / time.Second)) })
		a.Activate()
	},
})
