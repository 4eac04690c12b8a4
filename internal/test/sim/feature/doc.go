// Package feature is the registry of what product plans are made of. It draws a plan from the features, and runs each
// feature as an [Actor].
//
// Features are sorted by name, and each has its own random generator, so adding or omitting a feature does not change
// what the others draw. The package declares no feature: the packages setting, workload, fault, checker and action call
// [Register].
package feature
