package service

import (
	"time"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// Patience is how long a worker delays its response to a ReplicasRequest that waits.
const Patience = 500 * time.Millisecond

var (
	// ReplicasCall asks a worker for the states of its replicas of a service.
	ReplicasCall = protocol.Call[ReplicasRequest, ReplicasResponse]{Number: 67, Name: "replicas"}
	// DemandCall tells a service's coordinator how many requests are open at a balancer.
	DemandCall = protocol.Call[Demand, protocol.PlainAnswer]{Number: 68, Name: "demand"}
	// HandoverCall tells a service's coordinator what its successor needs.
	HandoverCall = protocol.Call[scheduler.Handover, protocol.PlainAnswer]{Number: 69, Name: "handover"}
)

// ReplicasRequest is the request of ReplicasCall. With Wait, the response is delayed while it would equal Known.
type ReplicasRequest struct {
	Job   protocol.CID       `cbor:"1,keyasint"`
	Wait  bool               `cbor:"2,keyasint,omitempty"`
	Known []protocol.Replica `cbor:"3,keyasint,omitempty"`
	// Detailed asks for the states busy and late too. Older workers report both as unready.
	Detailed bool `cbor:"4,keyasint,omitempty"`
}

// Bounded implements protocol.Question.
func (q ReplicasRequest) Bounded() bool { return q.Job.Defined() && protocol.ReplicasBounded(q.Known) }

// ReplicasResponse is the response of ReplicasCall.
type ReplicasResponse struct {
	protocol.Answerer
	Replicas []protocol.Replica `cbor:"2,keyasint,omitempty"` // in the order of their tasks
}

// Bounded implements protocol.Answer.
func (a ReplicasResponse) Bounded() bool { return protocol.ReplicasBounded(a.Replicas) }

// Demand is the request of DemandCall.
type Demand struct {
	Job      protocol.CID `cbor:"1,keyasint"`
	Balancer uint64       `cbor:"2,keyasint"` // tells the balancers of one node apart
	Open     int          `cbor:"3,keyasint"` // the most since its last report
	// For is as in sshserver.Request.
	For protocol.CID `cbor:"4,keyasint,omitzero"`
}

// Bounded implements protocol.Question.
func (d Demand) Bounded() bool {
	return d.Job.Defined() && d.Open >= 0 && d.Open <= scheduler.MaxDemand
}

// Update is a service and one of those that it replaces.
type Update struct{ Job, Predecessor protocol.CID }
