// Package view holds what one node believes about the members of its region: their state, metadata,
// load and history.
//
// A [View] does no I/O and starts nothing except the goroutine of [View.While]. The failure
// detector, the dialer and the load gossip report events to it, and readers wait on [View.Change].
// It is safe for concurrent use. It calls its membership test and its Watch function with its lock
// held, so they must not call back into it.
package view
