package fault

import (
	"context"
	"slices"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/sim/world"
	"github.com/quorate/quorate/node"
)

// Wrong contents need the operator if no independent majority decides. The operator acts only on what the nodes report, so a
// wrong row that they do not report stays, and fails the final check.

// operatorDelay is how long a dispute lasts before each step of the operator. Many end by themselves when a member returns.
const operatorDelay = 20 * time.Second

// OperatorTime is how long the operator needs for a dispute: one step may meet the last fault.
const OperatorTime = 3 * operatorDelay

// findDisputes returns whether any node reports a dispute or a suspicion, and the disputes. It notes who is suspect.
func findDisputes(i *world.Injury) (reported bool, disputes []node.Difference) {
	for _, p := range i.Machine.World.Machines {
		l := p.Running()
		if l == nil {
			continue
		}
		integrity := l.Node.Integrity()
		if d := integrity.Damage; d != nil && d.Kind == "suspected" {
			i.NoteSuspect(p)
			reported = true
		}
		if c := integrity.Comparison; c != nil {
			disputes = append(disputes, slices.DeleteFunc(c.Differences, func(d node.Difference) bool { return len(d.Members) > 0 })...)
		}
	}
	return reported || len(disputes) > 0, disputes
}

// endDispute takes the steps that the status gives. Other faults may make them fail.
func endDispute(i *world.Injury, disputes []node.Difference) {
	w := i.Machine.World
	ctx, cancel := context.WithTimeout(w.Ctx, operatorDelay)
	defer cancel()
	err := w.OnNode(func(n *node.Node) error {
		if _, err := quorate.Do(ctx, n, mendRow{i.Row, acknowledgedLines(w)}); err != nil {
			return err
		}
		if slices.ContainsFunc(disputes, func(d node.Difference) bool { return d.Replaced }) {
			return n.ChooseCopy(ctx, n.Status(world.Canceled()).ID)
		}
		return nil
	})
	w.LogEvent("the operator writes row %d because of %+v: %v", i.Row, disputes, err)
}
