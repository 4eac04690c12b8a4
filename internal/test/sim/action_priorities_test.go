package sim_test

import (
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/server"
)

// priorities holds node.Config.LeaderPriority for the next start on each machine.
type priorities [MachinesMax]atomic.Int64

// The operator restarts a node with a priority above all others.
var _ = Register(Feature{
	Name: "priorities", Class: ClassAction, NodesMin: 2,
	Configure: func(l *Process, config *server.Config) {
		config.Node.LeaderPriority = int(StateOf[priorities](l.Machine.World)[l.Machine.Index].Load())
	},
	Inject: func(a *Actor, f Fault, target *Machine) {
		target.RestartWith(func() { StateOf[priorities](a.World)[target.Index].Store(int64(f.At / time.Second)) })
		a.Activate()
	},
})
