// Package dial keeps a node connected to every member of its region.
//
// The [Dialer] redials with backoff forever, and records why each last dial failed. The address
// [Book] and the [LastSeen] records persist across restarts, so that a node can find its mesh
// again.
//
// All types are safe for concurrent use. [Dialer.Check], [Dialer.Connected] and [Dialer.Lost] do not
// block, so they may be called from libp2p's and the failure detector's callbacks.
package dial
