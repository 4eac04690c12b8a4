package member

import (
	"context"
	"errors"
	"path/filepath"
	"time"

	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/statemachine"

	"github.com/quorate/quorate/bench/internal/loop"
	"github.com/quorate/quorate/bench/internal/shop"
)

// The systems that run the service of package shop.
const (
	QuorateShop    = "quorate shop"
	DragonboatShop = "dragonboat shop"
)

// digestMax limits the time in which a node catches up and reads its state.
const digestMax = 5 * time.Minute

// shopMember is a node that runs the service of package shop.
type shopMember struct {
	member
	store shop.Store
}

var errNoShop = errors.New("this node does not run the shop")

func openQuorateShop(c Config) (member, error) {
	m, err := openNode(shop.Service, c)
	return shopMember{m, shop.Quorate{Node: m.Node}}, err
}

func openDragonboatShop(c Config) (member, error) {
	machine := func(uint64, uint64) statemachine.IOnDiskStateMachine {
		return &shop.Machine{Dir: filepath.Join(c.Dir, "state")}
	}
	m, err := openHost(c, func(host *dragonboat.NodeHost, first map[uint64]dragonboat.Target, shard config.Config) error {
		return host.StartOnDiskReplica(first, false, machine, shard)
	})
	if err != nil {
		return nil, err
	}
	return shopMember{m, shop.NewDragonboat(m.host, dragonboatShard)}, nil
}

// runShop runs and verifies a load with a command.
func runShop(n member, load *Load, plan loop.Plan) (loop.Result, error) {
	m, ok := n.(shopMember)
	if !ok {
		return loop.Result{}, errNoShop
	}
	return shop.Run(context.Background(), m.store, load.Command, load.Keys, plan)
}

// digest answers Request.Digest.
func digest(n member) Event {
	m, ok := n.(shopMember)
	if !ok {
		return Event{Error: errNoShop.Error()}
	}
	ctx, cancel := context.WithTimeout(context.Background(), digestMax)
	defer cancel()
	state, err := m.store.State(ctx)
	if err != nil {
		return Event{Error: err.Error()}
	}
	return Event{Digest: state.Digest()}
}
