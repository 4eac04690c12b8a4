package sim_test

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/testkit"
)

var (
	onlyFlag      = flag.String("only", "", "run product plans with exactly these features, separated by commas, or "+feature.NoFeatures)
	withFlag      = flag.String("with", "", "add these features to those that each product plan draws, separated by commas")
	withoutFlag   = flag.String("without", "", "leave these faults out of product plans, separated by commas")
	shrinkFlag    = flag.Int("shrink", 40, "number of runs in which a failed product plan is made smaller")
	keepGoingFlag = flag.Bool("keep-going", false, "continue after a failed product plan")
)

// Without -seeds or -duration, a run has a fixed number of product plans.
const productSeedsSmall, productSeedsFull = 3, 12

// allPairsSeeds is the number of seeds in which each pair of features must have been active.
const allPairsSeeds = 600

func TestProduct(t *testing.T) {
	if encoded := os.Getenv(selectionVariable); encoded != "" {
		runInThisProcess(t, encoded)
	}
	flagged, err := parseSelection(*onlyFlag, *withoutFlag)
	if err != nil {
		t.Fatal(err)
	}
	added, err := parseSelection(*withFlag, "")
	if err != nil {
		t.Fatal(err)
	}
	count := testkit.Size(productSeedsSmall, productSeedsFull)
	if testkit.Racing() {
		count = 1
	}
	queue, total := newSeedQueue(t, count), newCoverage()
	queue.drain(t, func(t *testing.T, seed uint64) {
		s := flagged
		s.Seed = seed
		if added.Only != nil {
			s.Only = slices.Concat(feature.NewPlan(s).Product.Features, added.Only)
		}
		dir := filepath.Join(*failuresFlag, fmt.Sprint("product-", seed))
		r := runSelection(t, s, dir)
		total.add(r)
		if r.Check == "" {
			return
		}
		if !*keepGoingFlag && (*checkFlag == "" || r.Check == *checkFlag) {
			queue.stop()
		}
		t.Errorf("%s\nrun it again: %s\nits files are in %s", r.Message, s.Command(), dir)
		if *shrinkFlag > 0 {
			explain(t, s, r, dir)
		}
	})
	if testing.Verbose() { // it is long, and would bury a failure
		t.Log(total.summary(loggedMessages(t)))
	}
	if untried := total.untriedPairs(); total.runs >= allPairsSeeds && flagged.Only == nil && len(untried) > 0 {
		t.Errorf("in %d seeds, these features were never active together: %s", total.runs, untried)
	}
}

// explain shrinks a failed plan, and logs the result.
func explain(t *testing.T, s feature.Selection, failed report, dir string) {
	runs := 0
	smallest := shrink(s, func(smaller feature.Selection) bool {
		if runs >= *shrinkFlag {
			return false
		}
		runs++
		trialDir := filepath.Join(dir, fmt.Sprint("shrink-", runs))
		r := runSelection(t, smaller, trialDir)
		if r.Check == failed.Check {
			failed.Message = fmt.Sprintf("%s\nits files are in %s", r.Message, trialDir)
		}
		return r.Check == failed.Check
	})
	t.Logf("the smallest failing plan of %d runs:\n%s\n%s\nrun it again: %s -shrink=0",
		runs, feature.Describe(feature.NewPlan(smallest)), failed.Message, smallest.Command())
}

// parseSelection checks the values of the flags, and returns their selection without a seed.
func parseSelection(only, without string) (s feature.Selection, err error) {
	switch only {
	case "":
	case feature.NoFeatures:
		s.Only = []string{}
	default:
		s.Only = strings.Split(only, ",")
	}
	if without != "" {
		s.Without = strings.Split(without, ",")
	}
	names := slices.Clone(s.Only)
	for _, faultName := range s.Without {
		name, _, isFault := strings.Cut(faultName, ".")
		if !isFault {
			return s, fmt.Errorf("-without takes faults such as crashes.0, not %q", faultName)
		}
		names = append(names, name)
	}
	for _, name := range names {
		if !slices.Contains(feature.Drawable(), name) {
			return s, fmt.Errorf("there is no feature %q; the features are %s", name, strings.Join(feature.Drawable(), ", "))
		}
	}
	return s, nil
}
