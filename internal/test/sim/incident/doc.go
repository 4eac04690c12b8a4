// Package incident runs short stories of damage, in which one thing happens after the other. A story damages any byte of any
// file, or a row, on one member of a cluster of any size. Meanwhile another member may be absent or lost, and clients use the
// damaged row. Then an operator waits for the repair, and acts only where a named limit says that the nodes cannot know better.
//
// Product plans keep damage to a minority, so that their other checks hold. Incidents have no such budget.
package incident
