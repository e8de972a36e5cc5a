package protocol

import (
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// MaxPreparations bounds the preparations in a heartbeat, and in a job's state.
const MaxPreparations = 32

// Preparation is something that a worker fetches and unpacks before a job's command can start. It is only
// displayed.
type Preparation struct {
	Job    CID           `cbor:"1,keyasint" json:"-"`
	Worker peer.ID       `cbor:"2,keyasint" json:"worker"`
	What   string        `cbor:"3,keyasint" json:"what"` // such as "the job's files"
	Done   int64         `cbor:"4,keyasint" json:"bytes_done"`
	Total  int64         `cbor:"5,keyasint" json:"bytes"`
	Took   time.Duration `cbor:"6,keyasint" json:"took_ns"`
	Left   time.Duration `cbor:"7,keyasint,omitempty" json:"left_ns,omitempty"` // an estimate, or 0 if unknown
}

func preparationsBounded(list []Preparation) bool {
	return len(list) <= MaxPreparations && all(list, func(p *Preparation) bool {
		isNamed := p.Job.Defined() && p.Worker != "" && len(p.What) <= MaxName
		bytesValid := 0 <= p.Done && p.Done <= p.Total
		timesValid := p.Took >= 0 && p.Left >= 0
		return isNamed && bytesValid && timesValid
	})
}
