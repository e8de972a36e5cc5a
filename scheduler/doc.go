// Package scheduler contains the decisions of a mesh as pure state machines. It is low-level: a node and the simulator
// drive these machines. To run jobs, use package node. This makes the node self coordinate a job among some nodes:
//
//	plan := scheduler.NewPlan(job, manifest)
//	plan.AddFact(signed, committed) // and every other record of the job
//	coordinator := scheduler.NewSteward(plan, self, rand.New(rand.NewPCG(1, 2)))
//	effects := append(coordinator.SetNodes(now, nodes), coordinator.Begin(now)...)
//	for _, e := range effects {
//		if send, ok := e.(scheduler.Send); ok {
//			fmt.Printf("%T to %s\n", send.Message, send.To) // such as an offer of tasks
//		}
//	}
//
// The package's example, in example_test.go, connects three such nodes and their workers, and prints what they do. These
// lines of its transcript show an auction, a steal and a failure:
//
//	0.000s cat -> bob: offers 6
//	0.001s bob -> cat: bids for 2
//	0.002s cat -> bob: awards 0/2, 0/3
//	0.203s bob finishes 0/3, and sends its receipt
//	0.203s bob -> cat: asks to steal
//	0.204s cat -> bob: hands over 0/1
//	0.350s cat is killed
//	0.351s bob becomes the active coordinator
//	0.653s bob -> ann: awards 0/0
//
// The names that matter are [Ledger], [Plan], [Steward], [Worker], [Effect], [Node], [Rank], [Placement], [Repair] and
// [Access].
//
// No name is here only for compatibility, but some keep an older word: a Steward is a coordinator, and a keeper is the
// replica of an entry.
//
// A method takes the current time and an event, and returns effects for the caller to carry out:
// messages to send, tasks to start or stop, facts to record. The machines start no goroutines, read
// no clock, use only the random source that they are given, and do not depend on map order, so a
// seed replays a simulated run. Rule numbers such as R5 refer to the protocol specification in the
// project's documentation.
//
// No machine is safe for concurrent use.
//
// # What is known about a job
//
//   - [Ledger] is the set of signed receipts and facts (ledger.go, facts.go, announce.go). [Courier] resends them until the
//     coordinators have them, and [Ending] is what nodes compare of an ended job.
//   - [Plan] derives from a ledger which tasks are done, which are ready, and the job's root (plan.go, ready.go,
//     result.go, final.go, loss.go, state.go). votes.go, verify.go and merge.go decide between different results.
//   - [Lay] turns a description of a job into its stages, and [Release] decides when its inputs may be dropped.
//     early.go covers a job that runs before its commit, copies.go the copies of results, and clock.go deadlines.
//     supply.go decides when the workers of such a job have its files, so that its commit may begin.
//
// # The coordinator
//
// [Steward] is a job's coordinator on one node. coordinator.go creates its parts and passes events to them, and
// tick.go asks them in order:
//
//  1. The role: is this node in charge, and may it speak for absent ones? (role.go, absence.go, reach.go)
//  2. The controller: has the job failed? (controller.go)
//  3. The dependencies: may the job start? (dependencies.go)
//  4. The controller again: what should run? It has its placer choose where. (placer.go)
//
// The controller and the placer are chosen once. Rules that are only a value are in [protocol.Traits].
//
//	Job                           Controller                    Placer
//	dataflow, commands, script    batch (controller.go)         auction (auction.go, award.go, tickets.go)
//	  with a start time           delayedBatch (start_times.go)
//	  with ranks                                                gang (gang*.go)
//	  at most once, or a shell    onceBatch (once_control.go)   chosenPlacer (once_place.go)
//	schedule                      schedule (schedule.go)        auction or gang
//	service                       supervisor (service*.go)      spreader (service_place.go)
//
// timetable.go holds the runs of a schedule, and once.go and shell.go bind tasks to their only nodes. The other
// parts are shared:
//
//   - Who holds which task: claim*.go, task_set.go, restart.go, offers.go and assign.go.
//   - Which nodes are asked, and which bids win: cluster.go, strategy.go, room.go, backoffs.go, locality.go,
//     router.go, transfer.go and spill.go.
//   - Failed runs: retry*.go, refund.go, crash.go, attempts.go, space.go, disk_full.go and judge.go.
//   - Backup runs of slow tasks, which a service does without: speculate.go and take_back.go.
//   - The runs of two sides of a partition: rivals.go stops one, reopen.go objects to a failure, and
//     premature.go waits for the result of a success.
//   - A job's one success: confirm.go and proposal.go agree on it, and conflict.go handles the sides that could not.
//   - Explanations: waiting.go and history.go.
//   - What a node asks in order to keep a long queue on its disk: postpone.go.
//
// # Packages below this one
//
// The rest is in scheduler/internal, and the files aliases_*.go export it.
//
//	worker       [Worker] queues, starts and steals the tasks of one node, and gathers the seats of ranks.
//	placement    [Placement] copies content to enough nodes, for a [Commit] or a [Settlement].
//	repair       [Repair] restores missing copies.
//	quorum       [Access] reads or writes one replicated entry, and [Promises] is the state of a replica.
//	rendezvous   [Rank] orders the nodes for a job, a piece of content or an entry.
//	failure      The policy for failed runs: attempts, delays, blame and crashes.
//	member       [Node] describes a node, and says which tasks it can run.
//	effect       Each kind of [Effect].
//
// Packages alloc, timing and lists hold what several of these need.
package scheduler
