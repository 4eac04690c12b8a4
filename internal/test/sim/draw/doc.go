// Package draw makes the random choices of the simulator.
//
// Each component takes its numbers from a [Source] with its own name, so a new component does not change the numbers of
// the others. What is drawn for a run is left to package plan and to the features.
package draw
