// Package loopback serves HTTP to local programs only. It listens on a loopback address and rejects
// requests whose Host header is not a loopback name, which prevents DNS rebinding.
//
// Use [Listen] and [Serve]. Every user of the machine can connect, so a handler that serves private
// data must authenticate requests itself. [Errorf] and [Sandbox] help handlers to respond.
//
// Handlers are called concurrently. When Serve returns, its goroutines have exited, except for
// handlers that ignore the cancellation of their request.
package loopback
