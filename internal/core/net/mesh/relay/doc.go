// Package relay connects two members that cannot dial each other, through a third that is connected
// to both.
//
// Every node runs a [Server], which forwards between any two of its peers. A dial finds its relay by
// asking connected members whether they reach the target; see [NewTransport]. The circuits are those of
// libp2p's relay protocol, so either end may run libp2p's own client.
//
// All types are safe for concurrent use.
package relay
