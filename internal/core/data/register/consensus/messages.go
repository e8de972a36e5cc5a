package consensus

import (
	"regexp"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// MaxValue bounds a value, which must fit in one message.
const MaxValue = 1792 << 10

var tokenPattern = regexp.MustCompile(`^[A-Z2-7]{26}$`) // that of rand.Text

// IsToken reports whether a string has the form of a register's token.
func IsToken(s string) bool { return tokenPattern.MatchString(s) }

// The operations of a Request, besides the look, promise and accept of a [scheduler.Access].
const (
	OpCreate  scheduler.Question = "create"  // create a record in epoch 0
	OpDelete  scheduler.Question = "delete"  // never vote in this epoch again
	OpStatus  scheduler.Question = "status"  // like look, without the entry
	OpLocate  scheduler.Question = "locate"  // return the newest Config that you know
	OpReserve scheduler.Question = "reserve" // create an idle record if you have none, and return its seat
	OpInstall scheduler.Question = "install" // begin to vote in this epoch, with this entry
	OpRetire  scheduler.Question = "retire"  // drop any earlier epoch, because a majority has installed this one
	OpForget  scheduler.Question = "forget"  // remove the record, because the register is deleted; only to oneself
)

// Both RPCs have the same messages. Release 38942461 knows only the first, and ignores the fields
// about epochs, so every request that it would misread travels in the second.
var (
	FirstEpochCall = protocol.Call[Request, Response]{Number: 53, Name: "register"}
	EpochCall      = protocol.Call[Request, Response]{Number: 57, Name: "register epoch"}
)

// Request asks a node about its record of a register.
type Request struct {
	Op     scheduler.Question `cbor:"1,keyasint"`
	Token  string             `cbor:"2,keyasint"`
	Ballot int64              `cbor:"3,keyasint,omitempty"` // its time; the sender is its other half
	Entry  []byte             `cbor:"4,keyasint,omitempty"`
	Value  []byte             `cbor:"5,keyasint,omitempty"`
	Omit   string             `cbor:"6,keyasint,omitempty"` // a version whose value the proposer does not need
	// Replicas accompanies a value in epoch 0. It is the part of Config that release 38942461 knows.
	Replicas []peer.ID `cbor:"7,keyasint,omitempty"`
	// Config is the epoch that the request is about. A release without epochs sends none.
	Config *Config `cbor:"8,keyasint,omitempty"`
	// Wide makes the receiver of a locate ask the members of its region.
	Wide bool `cbor:"9,keyasint,omitempty"`
}

// Bounded reports whether the request is within its limits.
func (q Request) Bounded() bool {
	if q.Config != nil && !q.Config.bounded() {
		return false
	}
	contentFits := len(q.Value) <= MaxValue && len(q.Entry) <= protocol.MaxEntryValue
	return IsToken(q.Token) && contentFits && len(q.Replicas) <= protocol.DefaultCopies
}

// RPC returns the call that must carry the request.
func (q *Request) RPC() protocol.Call[Request, Response] {
	if q.Config != nil && q.Config.Epoch > 0 || successor(readEntry(q.Entry)) != nil {
		return EpochCall
	}
	switch q.Op {
	case OpCreate, OpDelete, OpStatus, scheduler.AskLook, scheduler.AskPromise, scheduler.AskAccept:
		return FirstEpochCall
	}
	return EpochCall
}

// Verdict says why a node has not simply done what was asked.
type Verdict uint8

// The verdicts.
const (
	Done    Verdict = iota
	Sealed          // it has accepted a seal, which may not be chosen; only for status and delete
	Behind          // it has not installed the epoch yet
	Moved           // it knows a later epoch, which Response.Config describes
	Damaged         // it cannot read its record
)

// Response answers a Request.
type Response struct {
	protocol.Answerer
	// Missing means that the node will never vote in this epoch, normally because of a deletion.
	Missing  bool            `cbor:"20,keyasint,omitempty"`
	Promised *protocol.Stamp `cbor:"21,keyasint,omitempty"`
	Entry    []byte          `cbor:"22,keyasint,omitempty"`
	Value    []byte          `cbor:"23,keyasint,omitempty"`
	Verdict  Verdict         `cbor:"24,keyasint,omitempty"`
	Config   *Config         `cbor:"25,keyasint,omitempty"` // always of an epoch whose seal was chosen
	Seat     uint64          `cbor:"26,keyasint,omitempty"`
	// Deleted, with Missing, means that the node has just deleted its record, and has not lost it.
	Deleted bool `cbor:"27,keyasint,omitempty"`
}

// Bounded reports whether the response is within its limits.
func (r Response) Bounded() bool {
	return len(r.Value) <= MaxValue && (r.Config == nil || r.Config.bounded())
}

// votes reports whether a response, which may be nil, is from a replica that has installed the epoch.
func (r *Response) votes() bool {
	return r.is(Done) || r.is(Sealed)
}

// is reports whether a response, which may be nil, has a verdict.
func (r *Response) is(v Verdict) bool { return r != nil && !r.Missing && r.Verdict == v }

func (r *Response) missing() bool { return r != nil && r.Missing }

func (r *Response) deleted() bool { return r.missing() && r.Deleted }

// Newer returns the Config in a response, which may be nil, if it is later than c. Otherwise it returns c.
func (r *Response) Newer(c Config) Config {
	if r != nil && r.Config != nil && r.Config.Epoch > c.Epoch {
		return *r.Config
	}
	return c
}
