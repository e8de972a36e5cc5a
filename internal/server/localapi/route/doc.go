// Package route defines the API of a node's socket as a table of typed routes. The server, the
// client and docs/reference/http-api.md all follow from that table, which is in the files routes_*.go.
//
// The type of a route says how it responds:
//
//	[Call]      one JSON value
//	[Action]    an empty object
//	[Transfer]  a stream of progress in bytes, and then a value
//	[Watch]     a stream of the latest state, and then a value
//	[Feed]      a stream of items, none of which is dropped, and then a value
//	[Bytes]     raw content
//	[Upgrade]   another protocol on the same connection
//
// Each has a method Handle, which serves it with a typed function, and a method Call, which calls it
// through a [Conn].
//
// A request is [None], a CID for a path with {cid}, or a struct. A field with the tag url is the
// path's wildcard of that name, or else a query parameter. The struct's other fields are the JSON
// body, unless it embeds an [Upload].
//
// A stream has one JSON object per line. Raw content has its outcome in a trailer, so that a truncated
// response is never mistaken for a complete one. Errors keep their identity for errors.Is. A call is
// canceled when its client disconnects.
//
// Routes are safe for concurrent use. Call runs its callback on the caller's goroutine.
package route
