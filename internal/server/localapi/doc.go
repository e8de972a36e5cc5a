// Package localapi carries the routes of package route over a Unix socket in a node's directory.
//
// The node's process calls [Listen] and [Server.Run]. Other processes call [Dial], and pass the [Client]
// to the method Call of any route. The client also has methods that mirror those of node.Node, node.KV
// and node.Tree, for code that works with both a client and an embedded node, and for the operations
// that take more than one request.
//
// Only the node's user and root can connect. The socket has mode 0600, and both sides check the
// peer credentials of every connection.
//
// Client and Server are safe for concurrent use. A client method calls its callback from one
// goroutine, and never after it has returned.
package localapi
