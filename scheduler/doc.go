// Package scheduler contains the decisions of a mesh as pure state machines.
//
// The package is low-level: a node and the simulator drive these machines. To run jobs, use package
// node.
//
// These run a job:
//
//   - [Ledger] is the set of signed receipts and facts that a node knows about a job.
//   - [Plan] derives from a ledger which tasks are done, which are ready, and the job's root.
//   - [Steward] is the job's coordinator. It offers tasks to workers and awards them to bidders.
//   - [Worker] queues, starts and steals the tasks of one node, and gathers the seats of ranks.
//   - [Courier] resends receipts and facts until the coordinators acknowledge them.
//
// These manage data:
//
//   - [Placement] copies content to enough nodes and verifies the copies. [Commit] uses it for a
//     job's inputs, and [Settlement] for its result.
//   - [Release] decides when a job's inputs may be dropped.
//   - [Repair] restores missing copies.
//   - [Access] reads or writes one replicated entry through a quorum, and [Promises] is the state
//     of a replica in that protocol.
//
// A method takes the current time and an event, and returns effects for the caller to carry out:
// messages to send, tasks to start or stop, facts to record. The machines start no goroutines, read
// no clock, use only the random source that they are given, and do not depend on map order, so a
// seed replays a simulated run. Rule numbers such as R5 refer to the protocol specification in the
// project's documentation.
//
// No machine is safe for concurrent use.
package scheduler
