// Package loopback serves HTTP to programs of this machine: on a loopback address, and
// under loopback names only. A website whose name is made to lead here (DNS rebinding)
// is refused, since its pages name that website as the host.
//
// Enter it through [Listen] and [Serve]. Whoever is logged in on this machine reaches
// what is served; a handler that is not for all of them asks for more.
//
// Concurrency: handlers are called from many goroutines; what Serve starts has ended
// when it returns, but for handlers that do not notice that their request has.
package loopback
