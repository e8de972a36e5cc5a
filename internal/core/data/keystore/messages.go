package keystore

import (
	"slices"

	"github.com/meshnode/meshnode/internal/core/data/keystore/voting"
	"github.com/meshnode/meshnode/protocol"
)

// maxBatch bounds the requests in one message.
const maxBatch = 64

var keysCall = protocol.Call[message, reply]{Number: 181, Name: "keys"}

// message carries requests to a node of the same region.
type message struct {
	Region   string            `cbor:"1,keyasint"`
	Known    *voting.Config    `cbor:"2,keyasint,omitempty"` // the sender's newest epoch
	Requests []*voting.Request `cbor:"3,keyasint"`
}

// Bounded implements protocol.Question.
func (m message) Bounded() bool {
	isUnbounded := func(q *voting.Request) bool { return !q.Bounded() }
	countFits := 0 < len(m.Requests) && len(m.Requests) <= maxBatch
	return m.Known.Bounded() && countFits && !slices.ContainsFunc(m.Requests, isUnbounded)
}

// reply answers a message.
type reply struct {
	protocol.Answerer
	Known *voting.Config `cbor:"20,keyasint,omitempty"` // the receiver's newest epoch, if that is later
	// Responses answers as many of the requests as fit. The response to one that has failed is nil.
	Responses []*voting.Response `cbor:"21,keyasint"`
}

// Bounded implements protocol.Answer.
func (r reply) Bounded() bool { return r.Known.Bounded() && len(r.Responses) <= maxBatch }
