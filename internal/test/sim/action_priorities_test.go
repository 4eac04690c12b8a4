package sim_test

import (
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/server"
)

// priorities holds node.Config.LeaderPriority for the next start on each machine.
type priorities [machinesMax]atomic.Int64

// The operator restarts a node with a priority above all others.
var _ = register(feature{
	name: "priorities", class: classAction, nodesMin: 2,
	configure: func(l *process, config *server.Config) {
		config.Node.LeaderPriority = int(stateOf[priorities](l.machine.sim)[l.machine.index].Load())
	},
	inject: func(a *actor, f fault, target *machine) {
		target.restartWith(func() { stateOf[priorities](a.simulation)[target.index].Store(int64(f.At / time.Second)) })
		a.activate()
	},
})
