// Package setting has the settings of product plans, such as limits, bandwidths and unequal disks.
//
// A setting holds for a whole run, and changes only the plan, the machines or the configuration of the servers. What
// changes during a run is a fault or an action. To add a setting, register a feature of feature.ClassSetting; see
// limits.go.
package setting
