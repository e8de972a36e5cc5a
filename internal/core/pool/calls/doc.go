// Package calls runs calls on workers across the mesh for a caller that waits for the replies.
//
// A caller opens a [Session] with [Open] and submits numbered calls, and a [Listener] receives the
// replies. The session opens one stream per worker to the worker's node, where [Serve] handles it.
// It sends each worker one call, or pipelines a few short ones, retries the calls of a worker that
// dies, and delivers each reply once. Nothing is signed, replicated or stored, and all work ends
// when the caller goes away. A [Client] is a Listener that passes each reply to its own callback.
//
// A worker holds one of its node's slots while it runs calls (see [Host]). When idle, it releases
// the slot but stays alive until the session ends, so that the next call starts quickly.
// Package callworker runs a shell command as a worker.
//
// The wire format is described in frame.go and docs/design/protocol.md.
//
// Concurrency: a Session is safe for concurrent use. A Listener's methods may be called
// concurrently.
package calls
