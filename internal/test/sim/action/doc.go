// Package action is the operator of product plans, who rolls out releases, rotates passwords, replaces disks, and makes
// and restores backups.
//
// An action does what the manual allows, while faults continue. It uses the rules of package checker where they apply.
// To add an action, register a feature of feature.ClassAction; see priorities.go.
package action
