// Package gateway serves what a node can read over HTTP, as IPFS gateways do, and
// read only: files and folders as people's browsers show them
// (https://specs.ipfs.tech/http-gateways/path-gateway/), single blocks and CAR files
// for tools that check what they get
// (https://specs.ipfs.tech/http-gateways/trustless-gateway/).
//
// Enter it through [New], which makes a handler for /ipfs/CID/PATH, or through
// [Listen] and [Serve], which put one on a TCP port of this machine. There anybody
// who can open a connection may read what they can name, so it takes loopback
// addresses only, and requests for loopback names only: a website whose name is made
// to lead here (DNS rebinding) is refused. No other site is allowed to read answers
// (there are no CORS headers), and pages are shown in a sandbox of the browser, so
// that one that was stored in the mesh can do nothing in the name of the others.
//
// Concurrency: a handler may be called from any goroutine, and serves a bounded number
// of requests at once. It starts no goroutine that outlives a request.
package gateway
