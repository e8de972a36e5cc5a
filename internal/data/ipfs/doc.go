// Package ipfs lets a node take part in a private network of IPFS: a libp2p host of
// its own, apart from the mesh's, which whoever has the network's swarm key can reach,
// and nobody else. It speaks identify and bitswap, and nothing more: there is no DHT,
// so peers are connected by address.
//
// Enter it through [Start]; whoever calls it calls [Host.Close]. What was published
// ([Host.Publish]) is served, wherever in the mesh it lies; of all else this host says
// that it has not got it. [Host.Fetch] reads DAGs from the peers that are connected.
//
// What peers send is checked against its CID, and bounded, before it is kept. A peer may
// have as many wants as bitswap's server queues, 1,024, and what is published has at most
// [MaxBlocks] blocks.
//
// Concurrency: the methods of a Host may be called from any goroutine.
package ipfs
