// Package mesh manages one node's membership in a mesh: its identity, its libp2p host, and its
// knowledge of which members exist, which are alive and how loaded they are.
//
// Call [New], set stream handlers on [Mesh.Host], and then call [Mesh.Run]. Nothing listens before
// Run. Every connection of the host leads to a member, because strangers are refused during the
// secured handshake, before any stream can open.
//
// Mesh wires these subpackages together. Each imports only packages that are listed after it.
//   - swim runs the failure detector, and is the only package that uses hashicorp/memberlist.
//   - dial keeps the node connected to every member of its region.
//   - region connects to the other regions.
//   - nat tests reachability, maps ports, uses relays and punches holes.
//   - duplicate detects two nodes that run with one identity.
//   - view holds the state of each member.
//   - load gossips load reports.
//   - mark holds what members state about themselves, such as being portable.
//   - auth holds the identity, the roster, the admission handshake and revocations.
//   - setsync spreads a set of signed records.
//   - datadir reads and writes the node's files.
//   - link has the shared code for addresses and connections.
//
// All methods of Mesh are safe for concurrent use, and the values that they return belong to the
// caller. Only Close, Kill and the methods that take a context wait for the network.
package mesh
