// Package region connects a node to the other regions of its mesh.
//
// Failure detection and gossip stay within a region. The [Directory] records which regions exist
// and which region each peer is in. The [Bridge] keeps a connection to one contact in each of a few
// other regions, exchanges summaries with it, and fetches a region's members while they are needed.
//
// Both types are safe for concurrent use. The Bridge calls its configured functions without holding
// a lock.
package region
