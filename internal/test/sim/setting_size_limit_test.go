package sim_test

import (
	"math/rand/v2"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/server"
)

// The workload large-values then stores values just below the limit. The old release of an upgrade has the default.
var _ = register(feature{
	name: "size-limit", class: classSetting,
	draw: func(p *plan, _ *rand.Rand) any { return p.sizeLimit() },
	configure: func(l *process, config *server.Config) {
		if l.levelMax >= level.LargeRows {
			config.Node.ArgsBytesMax = l.machine.sim.plan.sizeLimit()
		}
	},
})

// sizeLimit does not depend on the order in which the features draw their settings.
func (p plan) sizeLimit() int {
	if !p.has("size-limit") {
		return quorate.ArgsBytesMax
	}
	return pick(source(p.Seed, "size limit"), 3<<19, 4<<20, quorate.SizeLimitMax)
}

// sizedCall is the result of a call with a value of some bytes. The limit was at least Least and at most Most.
type sizedCall struct {
	Bytes, Least, Most int
	Err                error
}

var sizeCheck = newCheck(check[sizedCall]{
	name: "sized", promise: 10, rule: "exactly the calls over the size limit are refused, and that limit rises only with the level",
	holds: func(e sizedCall) bool {
		return (e.Bytes <= e.Most || e.Err != nil) && (e.Bytes > e.Least || quorate.CodeOf(e.Err) != quorate.CodeTooLarge)
	},
	sound: sizedCall{Bytes: 2, Least: 1, Most: 2}, broken: sizedCall{Bytes: 2, Least: 1, Most: 1},
})

func (a *actor) checkSize(bytes int, err error) {
	call := sizedCall{Bytes: bytes, Least: a.plan.sizeLimit(), Most: a.plan.sizeLimit(), Err: err}
	if a.plan.Levels {
		call.Least = quorate.ArgsBytesMax
		if a.upgradeNow().open == 0 {
			call.Most = quorate.ArgsBytesMax
		}
	}
	sizeCheck.on(a.simulation, call)
}

// exceedSizeLimit makes a call that must be refused.
func (a *actor) exceedSizeLimit() {
	value := make([]byte, a.plan.sizeLimit()+1)
	_, err := quorate.Do(a.ctx, a.program().client, storeLarge{Count: 1, Sent: value})
	a.checkSize(len(value), err)
}
