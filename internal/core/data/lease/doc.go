// Package lease grants the two kinds of leases that mounts need: locks on paths, and the retention
// of the content of open files. Both expire unless their holder renews them, so a mount that dies
// blocks nothing for long.
//
// [Locks] stores each lock in a linearizable register. While the nodes of a region are connected,
// a path has at most one holder. During a partition each side may grant the lock, and the tree then
// keeps both sides' versions of the file.
//
// [Retainer] asks the nodes of a region not to collect content, even if it loses its last name.
//
// All methods are safe for concurrent use.
package lease

// Service bundles the leases that a node offers.
type Service struct {
	*Locks
	*Retainer
}
