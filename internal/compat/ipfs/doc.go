// Package ipfs connects a node to a private IPFS network. It runs a libp2p host, separate from the
// mesh's, that only holders of the network's swarm key can reach. The host speaks only identify and
// bitswap. There is no DHT, so peers connect by address.
//
// [Start] returns a Host, which the caller must close. The host serves published DAGs
// ([Host.Publish]) from anywhere in the mesh, and reports every other block as missing.
// [Host.Fetch] downloads DAGs from connected peers.
//
// Each received block is checked against its CID and the size limit before it is stored. A peer may
// have up to 1,024 wants, which is the size of bitswap's queue, and at most [MaxBlocks] blocks may
// be published.
//
// The methods of a Host are safe for concurrent use.
package ipfs
