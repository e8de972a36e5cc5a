package protocol

import (
	"fmt"
	"time"

	"github.com/fxamacker/cbor/v2"
)

// Call describes an RPC between nodes, with request type Q and response type A. It runs on a stream
// of CallProtocol or CallProtocol2. The types may be declared in any package.
type Call[Q Question, A Answer] struct {
	// Number identifies the RPC on the wire. Numbers must never be reused.
	Number int
	Name   string // shown to users in request counts
}

// Question is the request of an RPC.
type Question interface {
	// Bounded reports whether an honest node could have sent the request.
	Bounded() bool
}

// Answer is the response of an RPC. Every response type embeds [Answerer].
type Answer interface {
	// Bounded reports whether an honest node could have sent the response. The responder is not
	// trusted.
	Bounded() bool
	embedsAnswerer()
}

// Answerer is the header of every response and describes the responding node. The other fields of a
// response must not use its CBOR keys.
type Answerer struct {
	Error string    `cbor:"1,keyasint,omitempty"` // why the request failed
	Boot  uint64    `cbor:"3,keyasint,omitempty"`
	Clock time.Time `cbor:"12,keyasint"` // the responder's current time
	// Draining reports that the node is about to leave. Its data can still be read, but does not
	// count as a copy.
	Draining bool `cbor:"15,keyasint,omitempty"`
	// Full reports that the node is out of space, so copies are placed elsewhere or there are fewer
	// of them.
	Full bool `cbor:"18,keyasint,omitempty"`
}

func (Answerer) embedsAnswerer() {}

func (a *Answerer) header() *Answerer { return a }

// By returns the header of a response.
func By[A Answer](a *A) *Answerer { return HeaderOf(a) }

// HeaderOf is like By. The response must be a pointer to an Answer.
func HeaderOf(a any) *Answerer { return a.(interface{ header() *Answerer }).header() }

// PlainAnswer is a response that reports only success or failure.
type PlainAnswer struct{ Answerer }

// Bounded implements Answer.
func (PlainAnswer) Bounded() bool { return true }

// EncodeQuestion encodes q together with the RPC's number.
func (c Call[Q, A]) EncodeQuestion(q *Q) []byte { return EncodeCall(c.Number, q) }

// DecodeQuestion decodes a request and checks its bounds. It does not verify signatures inside the
// request.
func (c Call[Q, A]) DecodeQuestion(b []byte) (*Q, error) {
	q := new(Q)
	if err := DecodeQuestionInto(c.Name, b, q); err != nil {
		return nil, err
	}
	return q, nil
}

// DecodeAnswer decodes a response and checks its bounds.
func (c Call[Q, A]) DecodeAnswer(b []byte) (*A, error) {
	a := new(A)
	if err := DecodeAnswerInto(c.Name, b, a); err != nil {
		return nil, err
	}
	return a, nil
}

// EncodeCall is like [Call.EncodeQuestion].
func EncodeCall(number int, q any) []byte { return Encode(map[int]any{number: q}) }

// DecodeQuestionInto is like [Call.DecodeQuestion]. The request must be a pointer to a Question.
func DecodeQuestionInto(name string, b []byte, q any) error {
	if err := DecodeMessageInto(b, q); err != nil {
		return err
	}
	if b[0]>>5 == cborSimple || !q.(Question).Bounded() {
		return fmt.Errorf("decoding a %s request: %w", name, ErrBounds)
	}
	return nil
}

// DecodeAnswerInto is like [Call.DecodeAnswer]. The response must be a pointer to an Answer.
func DecodeAnswerInto(name string, b []byte, a any) error {
	if err := DecodeMessageInto(b, a); err != nil {
		return err
	}
	if len(HeaderOf(a).Error) > MaxText || !a.(Answer).Bounded() {
		return fmt.Errorf("decoding a %s response: %w", name, ErrBounds)
	}
	return nil
}

// DecodeCall returns the RPC number of a request and its encoded body, for that RPC's
// DecodeQuestion.
func DecodeCall(b []byte) (number int, question []byte, err error) {
	var q map[int]cbor.RawMessage
	if err := DecodeMessageInto(b, &q); err != nil {
		return 0, nil, err
	}
	if len(q) != 1 {
		return 0, nil, fmt.Errorf("decoding a call: %w: %d requests in one frame", ErrBounds, len(q))
	}
	for number, question = range q {
	}
	return number, question, nil
}

// cborSimple is CBOR's major type for null and other simple values.
const cborSimple = 7
