package api

// Refusal is the reason why a node rejected input from a peer. Honest peers cause a few refusals:
// a message may arrive late, or mention a member that the node does not know yet.
type Refusal string

// The causes under which a node counts refusals.
const (
	RefusedMalformed Refusal = "malformed"         // the message does not decode
	RefusedBounds    Refusal = "out_of_bounds"     // the message exceeds a limit of the protocol
	RefusedFlood     Refusal = "too_much_at_once"  // the peer has too many streams or calls open
	RefusedStranger  Refusal = "not_a_member"      // the sender is not a member
	RefusedSignature Refusal = "bad_signature"     // a receipt or fact is invalid or belongs to another job
	RefusedSigner    Refusal = "foreign_signature" // the signer is not a known member with the required role
	RefusedTask      Refusal = "unknown_task"      // the job has no such task
	RefusedJob       Refusal = "unknown_job"       // the job is unknown and its manifest cannot be fetched
	RefusedFinal     Refusal = "forged_final"      // the signer may not declare the end of a job
	RefusedCancel    Refusal = "forged_cancel"     // the signer is neither the submitter nor an admin
	RefusedSubmitter Refusal = "may_not_submit"    // the submitter lacks the submit role
	RefusedExpired   Refusal = "expired_job"       // the job has expired
	RefusedFull      Refusal = "too_many_jobs"     // the node has reached its limit of unfinished jobs
	RefusedReplay    Refusal = "replayed"          // a load report that its author replaced long ago
	RefusedIgnored   Refusal = "ignored"           // a load report from a peer that has relayed too many invalid ones
)
