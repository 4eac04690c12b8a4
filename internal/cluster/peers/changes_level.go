package peers

import (
	"context"
	"fmt"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/replication/transport"
)

// The level of a cluster is the version of the formats that its members store and send. After a rolling upgrade it is
// raised by an entry in the log, and a member whose release does not support the new level can no longer run.
//
// So the level must rise only if every member supports it. The requesting node asks the members first, and sends the
// list of supporters. The leader compares that list with its own configuration, which does not change during the
// attempt. A member that has joined since the members were asked is not in the list, and makes the attempt fail.
// Repeating a request does no harm, because the level never falls.

// levelRequest asks the leader to raise the level.
type levelRequest struct {
	Level int `json:"level"`
	// Supporters is the members that have just said that they support the level.
	Supporters []transport.NodeID `json:"supporters"`
}

// RequestLevel makes one attempt to have the leader, which may be this node, raise the level. The caller retries.
func (c *Changes) RequestLevel(ctx context.Context, leader transport.Member, to int, supporters []transport.NodeID) error {
	request := levelRequest{Level: to, Supporters: supporters}
	switch leader.ID {
	case "":
		return quorate.Errorf(quorate.CodeUnavailable, "cannot raise the level: there is no leader")
	case c.dir.Identity().Node:
		return c.raiseLevel(ctx, request)
	}
	ctx, cancel := context.WithTimeout(ctx, raiseTimeout+answerMargin)
	defer cancel()
	return c.forward(ctx, leader, transport.MethodRaiseLevel, request)
}

// raiseTimeout bounds one attempt of the leader to raise the level. The members do not change during an attempt.
const raiseTimeout = 3 * time.Second

// raiseLevel raises the level if this node leads.
func (c *Changes) raiseLevel(ctx context.Context, request levelRequest) error {
	if request.Level > c.dir.LevelMax {
		return quorate.Errorf(quorate.CodeFailed, "the release of the leader does not support level %d", request.Level)
	}
	ctx, cancel := context.WithTimeout(ctx, raiseTimeout)
	defer cancel()
	manager, err := c.replica.Membership()
	if err != nil {
		return err
	}
	err = manager.RaiseLevel(ctx, request.Level, request.Supporters)
	if err == nil {
		c.config.Log.Info(fmt.Sprintf("the upgrade is finished: the cluster is at level %d", request.Level))
	}
	return err
}
