// Package entries replicates the mutable state of a region that each side of a partition may change:
// paths of the shared tree, pins and memos. Each name is a signed entry in one of 256 buckets. Keys and
// locks are entries too, until an upgraded region has migrated them (voted.go).
//
// The three live storing nodes that rank first for a bucket are its replicas. Reads and writes run
// CASPaxos among them (access.go), so a name is linearizable while nodes agree on who is alive. Each
// side of a partition has its own replicas, and anti-entropy merges the sides afterwards (rounds.go,
// sync.go). A wrong clock affects only which of two concurrent writes wins (clocks.go).
//
// Where portable nodes rank last as holders, the replicas stay the same, but the first stationary nodes in a
// bucket's rank order hold it too (plan.go). Every read and write waits for one of them.
//
// Files and keys, together the namespace, get two more guarantees:
//
//   - A name is reported as absent, and a listing succeeds, only on the word of a replica whose copy
//     of the bucket is complete (coverage.go). The answer may be stale.
//   - While at most [SmallRegion] storing nodes are alive, each of them holds the whole namespace
//     (forward.go), so a node that goes offline still sees every name.
//
// Create the service with [New], register its RPCs with [Entries.Handle], and call [Entries.Run]
// once. All methods are safe for concurrent use.
package entries
