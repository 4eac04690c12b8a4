package sim_test

import (
	"cmp"
	"math/rand/v2"
	"slices"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/server"
)

// class groups features that a seed draws with the same probability.
type class string

const (
	classSetting  class = "setting"
	classWorkload class = "workload"
	classFault    class = "fault"
	classAction   class = "action"
	classChecker  class = "checker" // part of every product plan
)

// feature is one setting, workload, fault, operator action or checker of product plans. Its file registers it, and
// sets only the fields that it needs.
type feature struct {
	name  string
	class class
	// needs is another feature that is always drawn with this feature.
	needs string
	// nodesMin is the smallest cluster to which it applies.
	nodesMin int
	// parts are added to the service of every plan, and partsIfDrawn only if the plan has the feature.
	parts, partsIfDrawn []quorate.Part

	// draw returns the feature's own setting, for settingOf. It may change the plan.
	draw func(p *plan, r *rand.Rand) any
	// configure is called before each start of a server.
	configure func(l *process, config *server.Config)
	// prepare is called when the cluster has formed, before the first fault.
	prepare func(a *actor)
	// run is a workload. It returns soon after a.quit has ended, and is called again after a restore. If lasting is
	// set, it is called once, and continues through the restore.
	run     func(a *actor)
	lasting bool
	// inject runs one fault or action from start to end. Instead, kinds may list faults that core plans have too.
	inject func(a *actor, f fault, target *machine)
	kinds  []kind
	// observe returns a function that receives each observation of a run.
	observe func(w *simulation) func(*observation)
	// verify is called when the faults have ended and the cluster has recovered.
	verify func(a *actor)
}

// features holds all features, sorted by name.
var features []*feature

func register(f feature) *feature {
	if f.inject != nil {
		f.kinds = []kind{kind(f.name)}
	}
	at, _ := slices.BinarySearchFunc(features, f.name, func(other *feature, name string) int { return cmp.Compare(other.name, name) })
	features = slices.Insert(features, at, &f)
	return &f
}

// featureNamed returns a feature, or nil.
func featureNamed(name string) *feature {
	at := slices.IndexFunc(features, func(f *feature) bool { return f.name == name })
	if at < 0 {
		return nil
	}
	return features[at]
}

// drawableFeatures returns the names of all features except the checkers.
func drawableFeatures() (names []string) {
	for _, f := range features {
		if f.class != classChecker {
			names = append(names, f.name)
		}
	}
	return names
}
