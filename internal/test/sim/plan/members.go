package plan

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/test/sim/draw"
)

// In one plan of three the members change: machines join, are removed and come back, move, and are
// replaced by a standby. Faults of all other kinds go on meanwhile.

// membersOneIn is the share of plans in which the members change.
const membersOneIn = 3

// newMembersPlan makes a plan in which the members change. Its faults are added later.
func newMembersPlan(r *rand.Rand, p Plan) Plan {
	p.Members = true
	p.Nodes, p.Spares = draw.Pick(r, 1, 3, 3, 4, 4, 5), r.IntN(3)
	p.Safety = draw.Between(r, 10*time.Second, 30*time.Second)
	p.ReplaceAfter = time.Hour
	p.Clocks = newClocks(r, p.Machines())
	for i := range p.Clocks {
		// Which machines are a minority changes.
		p.Clocks[i].Set, p.Clocks[i].CountsSleep = false, true
	}
	for _, k := range memberKinds {
		if r.IntN(3) > 0 && (k != Join || p.Spares > 0) && (k != Standby || p.Nodes == 4) {
			p.MemberKinds = append(p.MemberKinds, k)
		}
	}
	if slices.Contains(p.MemberKinds, Standby) {
		// Four machines are three voters and a standby.
		p.MemberKinds = slices.DeleteFunc(p.MemberKinds, func(k Kind) bool { return k == Remove || k == Join })
		p.ReplaceAfter = draw.Pick(r, 3*p.ElectionTimeout, 4*time.Second)
	}
	return p
}

// newMemberFaults returns the faults that change the members.
func newMemberFaults(r *rand.Rand, p Plan) (faults []Fault) {
	if len(p.MemberKinds) == 0 {
		return nil
	}
	pause := draw.Between(r, time.Second, 4*time.Second)
	for at := time.Second + time.Duration(r.Int64N(int64(3*time.Second))); at < p.Safety; at += pause/2 + time.Duration(r.Int64N(int64(pause))) {
		f := Fault{
			At: at, For: draw.Between(r, 50*time.Millisecond, 4*time.Second), Kind: draw.Pick(r, p.MemberKinds...),
			Target: r.IntN(p.Machines()), Aim: draw.Pick(r, "", "", "leader"), Dice: r.Uint64(),
		}
		if f.Kind == Join {
			f.Aim = ""
		}
		if f.Kind == Standby {
			f.For += p.ReplaceAfter + 3*p.ElectionTimeout
		}
		faults = append(faults, f)
	}
	return faults
}
