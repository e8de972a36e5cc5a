// Package protocol defines what peers send each other: protocol IDs, messages, their encoding and
// limits, and how they are signed and verified.
//
// The package is low-level. A program that embeds a node starts with package node, and needs only a
// few types from here, such as [CID], [Policy] and [Require].
//
// A [Manifest] describes a job, and a [Receipt] a finished task. [Offer], [Bid] and [Award] assign
// tasks to workers. [Encode] and [Decode] are the single codec for everything that is sent or has a
// CID. Some names use "steward" for a job's coordinator, and "question" and "answer" for the
// request and response of an RPC.
//
// The package does no I/O, has no global state and starts no goroutines, so every function is safe
// for concurrent use. The results of Decode functions are within the protocol's limits, and the
// results of Check and Open functions have also been verified. No other data from a peer may be
// trusted.
package protocol
