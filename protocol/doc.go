// Package protocol defines what peers send each other: protocol IDs, messages, their encoding and
// limits, and how they are signed and verified.
//
// A program that embeds a node starts with package node, and needs only [CID], [Policy] and [Require] from here. The
// other names that matter are [Manifest], which describes a job; [Offer], [Bid] and [Award], which assign its tasks;
// [Receipt], for a finished task; and [Encode] and [Decode], the one codec of everything that is sent or has a CID:
//
//	data := protocol.Encode(protocol.Policy{Tries: 3})
//	id := protocol.NewCID(protocol.CodecDagCBOR, data)
//	var policy protocol.Policy
//	if err := protocol.Decode(data, &policy); err != nil {
//		log.Fatal(err)
//	}
//	fmt.Println(id.Verify(data), policy.Tries) // true 3
//
// The earlier versions of manifests are here only for stored jobs. Some names use "steward" for a job's coordinator,
// and "question" and "answer" for the request and response of an RPC.
//
// The package does no I/O, has no global state and starts no goroutines, so every function is safe
// for concurrent use. The results of Decode functions are within the protocol's limits, and the
// results of Check and Open functions have also been verified. No other data from a peer may be
// trusted.
package protocol
