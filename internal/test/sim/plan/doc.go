// Package plan holds everything that a seed decides: the cluster, its links and clocks, the load, and the faults with
// their times. It also has the time limits that follow from a plan.
//
// A plan is plain data, and depends only on its seed. Tests and planted bugs name seeds, so a new choice gets a new
// draw.Source. The package runs nothing, and leaves the features of a product plan to package feature.
package plan
