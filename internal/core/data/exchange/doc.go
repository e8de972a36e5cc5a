// Package exchange transfers blocks between nodes that already know where the blocks are. It
// implements protocol.BlockProtocol over any libp2p host.
//
// [New] returns an Exchange, and [Exchange.Start] begins serving. [Exchange.FetchDAG],
// [Exchange.FetchBlocks] and [Exchange.FetchRange] download content. [Exchange.Getter] fetches
// missing blocks into the store on demand, and [Exchange.Reader] fetches them without storing them.
//
// Each request uses one stream. Given a root, the server streams a whole file or directory
// depth-first, so a fetch takes one round trip. Documents take one round trip per level. The
// receiver trusts nothing: each block must match its CID, and must have been requested or be linked
// from an earlier block.
//
// [Exchange.FetchCopies] makes replicas, which spread along a chain and may yield to other transfers.
// Transfers measure their link, for [Exchange.Rate], and are compressed if that gains time.
//
// All methods are safe for concurrent use. Concurrent fetches of the same content are shared. Close
// waits for all goroutines to exit.
package exchange
