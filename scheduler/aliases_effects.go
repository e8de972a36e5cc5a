package scheduler

import (
	"time"

	"github.com/meshnode/meshnode/scheduler/internal/effect"
	"github.com/meshnode/meshnode/scheduler/internal/timing"
)

// This file exports the effects of all machines. Packages effect and timing have their code.

type (
	// Question is the type of a request.
	Question = effect.Question
	// Ask is an effect that sends a request to a node, which may be this node.
	Ask = effect.Ask
	// Reply is the outcome of an Ask.
	Reply = effect.Reply
	// Effect is an action that a state machine asks its caller to perform.
	Effect = effect.Effect
	// Send sends a message, which may be lost.
	Send = effect.Send
	// Start runs a task.
	Start = effect.Start
	// Fetch prefetches the inputs of queued tasks while other tasks run.
	Fetch = effect.Fetch
	// Stop kills a task.
	Stop = effect.Stop
	// Stole tells the job's coordinators that this node has taken tasks from the node From.
	Stole = effect.Stole
	// GaveBack tells the job's coordinators that this node no longer holds the tasks.
	GaveBack = effect.GaveBack
	// Check finds out whether any node still holds the results of Deps, after a worker failed to read the inputs of
	// Task.
	Check = effect.Check
	// Conclude records that the job has failed.
	Conclude = effect.Conclude
	// Unknown records that it is unknown whether these at-most-once tasks ran; see [LostText].
	Unknown = effect.Unknown
	// Settle replicates a job's result, after which the caller records the job as final. The results of Parts come
	// first.
	Settle = effect.Settle
	// Granted is an effect that hands a requested slot to its handler.
	Granted = effect.Granted
	// Recall is an effect that stops the span containing Task from starting more tasks.
	Recall = effect.Recall
	// Record is an effect that adds a fact to the job's ledger.
	Record = effect.Record
	// Shed makes each of Nodes in turn drop its copies of the job's results that another node also has, and evict
	// its caches.
	Shed = effect.Shed
	// Sample is an effect that records a Sampled fact for Root, with a seed that no node can predict.
	Sample = effect.Sample
	// Noted is a log message.
	Noted = effect.Noted
)

// The questions of a Placement, a Commit and a Settlement.
const (
	AskHeld   = effect.AskHeld
	AskHold   = effect.AskHold
	AskKeep   = effect.AskKeep
	AskCommit = effect.AskCommit
)

// PresumedSign returns the time of a presumed heartbeat from a node that is asked now and has the given
// round-trip time.
func PresumedSign(now time.Time, trip time.Duration) time.Time {
	return timing.PresumedSign(now, trip)
}
