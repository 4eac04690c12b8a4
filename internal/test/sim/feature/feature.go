package feature

import (
	"cmp"
	"math/rand/v2"
	"slices"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/world"
	"github.com/quorate/quorate/server"
)

// Class groups features that a seed draws with the same probability.
type Class string

// The classes. Each has a package of its name.
const (
	ClassSetting  Class = "setting"
	ClassWorkload Class = "workload"
	ClassFault    Class = "fault"
	ClassAction   Class = "action"
	ClassChecker  Class = "checker" // part of every product plan
)

// Feature is one setting, workload, fault, operator action or checker of product plans. Its file registers it, and
// sets only the fields that it needs.
type Feature struct {
	Name  string
	Class Class
	// Needs is another feature that is always drawn with this feature.
	Needs string
	// NodesMin is the smallest cluster to which it applies.
	NodesMin int
	// Parts are added to the service of every plan, and PartsIfDrawn only if the plan has the feature.
	Parts, PartsIfDrawn []quorate.Part

	// Draw returns the feature's own setting, for SettingOf. It may change the plan.
	Draw func(p *plan.Plan, r *rand.Rand) any
	// Configure is called before each start of a server.
	Configure func(l *world.Process, config *server.Config)
	// Prepare is called when the cluster has formed, before the first fault.
	Prepare func(a *Actor)
	// Run is a workload. It returns soon after a.Quit has ended, and is called again after a restore. If Lasting is
	// set, it is called once, and continues through the restore.
	Run     func(a *Actor)
	Lasting bool
	// Inject runs one fault or action from start to end. Instead, Kinds may list faults that core plans have too.
	Inject func(a *Actor, f plan.Fault, target *world.Machine)
	Kinds  []plan.Kind
	// Observe returns a function that receives each observation of a run.
	Observe func(w *world.World) func(*world.Observation)
	// Verify is called when the faults have ended and the cluster has recovered.
	Verify func(a *Actor)
}

// All holds all features, sorted by name.
var All []*Feature

// Register adds a feature to All. It initializes a variable of a package, which is usually blank.
func Register(f Feature) *Feature {
	if f.Inject != nil {
		f.Kinds = []plan.Kind{plan.Kind(f.Name)}
	}
	at, _ := slices.BinarySearchFunc(All, f.Name, func(other *Feature, name string) int { return cmp.Compare(other.Name, name) })
	All = slices.Insert(All, at, &f)
	return &f
}

// Named returns a feature, or nil.
func Named(name string) *Feature {
	at := slices.IndexFunc(All, func(f *Feature) bool { return f.Name == name })
	if at < 0 {
		return nil
	}
	return All[at]
}

// Drawable returns the names of all features except the checkers.
func Drawable() (names []string) {
	for _, f := range All {
		if f.Class != ClassChecker {
			names = append(names, f.Name)
		}
	}
	return names
}
