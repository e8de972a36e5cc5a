package protocol

// Proposal tells a job's other coordinators that the sender is about to state that the job is final (rule R31). The
// receiver responds when the receipts are flushed.
type Proposal struct {
	Job      CID      `cbor:"1,keyasint"`
	Root     CID      `cbor:"2,keyasint"`
	Receipts Receipts `cbor:"3,keyasint,omitempty"` // of the job's last tasks
}

// Bounded implements Question.
func (p Proposal) Bounded() bool {
	return p.Job.Defined() && p.Root.Defined() && len(p.Receipts) <= MaxReceiptBatch
}

// ProposalAnswer says whether the receiver knows of a success with another root, or is about to state one.
type ProposalAnswer struct {
	Answerer
	Opposes bool `cbor:"8,keyasint,omitempty"`
}

// Bounded implements Answer.
func (ProposalAnswer) Bounded() bool { return true }
