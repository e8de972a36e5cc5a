// Package gateway is a read-only IPFS HTTP gateway for the content that a node can read. It serves
// files and directory listings to browsers (https://specs.ipfs.tech/http-gateways/path-gateway/),
// and raw blocks and CAR files to clients that verify what they receive
// (https://specs.ipfs.tech/http-gateways/trustless-gateway/).
//
// [New] returns a handler for /ipfs/CID/PATH. [Listen] and [Serve] expose it on a TCP port. Any
// client that can connect may read any content whose CID it knows, so the gateway listens only on
// loopback addresses. It also rejects requests for other host names, which prevents DNS rebinding.
// Responses have no CORS headers, so other sites cannot read them. HTML is sandboxed, so one page
// stored in the mesh cannot act with the origin of another.
//
// The handler is safe for concurrent use and limits the number of concurrent requests. It starts no
// goroutine that outlives a request.
package gateway
