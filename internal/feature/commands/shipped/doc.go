// Package shipped makes a Go executable that a job has brought to the node a resident worker.
//
// The node starts it with [Command] and [Env], and explains its failures with a [Diagnosis]. The
// executable's main calls [ServeIfWorker] first. Package resident has the protocol.
//
// The frames use descriptors 3 and 4. The shell redirects standard output to the log before the
// executable starts, so that nothing it prints, even during initialization, can reach a result.
//
// Concurrency: a worker runs one task at a time. A Diagnosis is not safe for concurrent use.
package shipped
