package load

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

const (
	// typicalReport is the size of a report without capabilities, and maxReport bounds one with them.
	typicalReport = 60
	maxReport     = 2 << 10
	// maxCapabilities bounds the encoded capabilities. Longer lists are truncated, and a node that
	// needs them asks the author. In a region of 256, 1 KiB is a member's budget for 90 seconds.
	maxCapabilities    = 1 << 10
	capabilitiesIDSize = 8 // the hash only has to distinguish one node's versions
	maxReportTTL       = 10 * time.Minute
)

// Report is a load on the wire, signed by its author through gossipsub. The boot ID and sequence
// number order an author's reports. A timestamp would not work, because the clock may go back
// across a restart.
type Report struct {
	_    struct{} `cbor:",toarray"`
	Boot uint64
	Seq  uint64 // starts at 1 in each run of the author
	TTL  int    // seconds of validity after arrival
	Load Load
	// Capabilities rarely change and may be long. Every report carries their hash, and the full
	// list only when some member may lack it.
	CapabilitiesID []byte
	Capabilities   *Capabilities
}

// Lasts reports whether the report holds for as long as its author is up, or until it is replaced. Earlier
// releases let it expire.
func (r Report) Lasts() bool { return r.TTL == int(maxReportTTL/time.Second) }

// Capabilities is the wire form of what a node can run.
type Capabilities struct {
	_       struct{} `cbor:",toarray"`
	Has     protocol.Needs
	Partial bool
}

// capabilitiesOf returns the capabilities in l, truncated to fit in a report.
func capabilitiesOf(l Load) Capabilities {
	a := Capabilities{Has: cloneNeeds(l.Has.Fitted())}
	a.Has.Funcs = a.Has.Funcs[:min(len(a.Has.Funcs), protocol.MaxFuncs)]
	truncated := len(a.Has.Funcs) < len(l.Has.Funcs) || len(a.Has.Labels) < len(l.Has.Labels)
	a.Partial = truncated || len(a.Has.GPUs)+len(a.Has.Resources) > 0 || a.Has.Sandbox
	// A receiver hashes the fields that it knows, so earlier releases would reject any others.
	a.Has = protocol.Needs{Kinds: a.Has.Kinds, Funcs: a.Has.Funcs, Cores: a.Has.Cores, Memory: a.Has.Memory, Labels: a.Has.Labels}
	for len(protocol.Encode(a)) > maxCapabilities {
		a.Partial = true
		if n := len(a.Has.Funcs); n > 0 {
			a.Has.Funcs = a.Has.Funcs[:n/2]
		} else {
			a.Has.Labels = a.Has.Labels[:len(a.Has.Labels)/2]
		}
	}
	return a
}

func (a Capabilities) id() []byte {
	sum := sha256.Sum256(protocol.Encode(a))
	return sum[:capabilitiesIDSize]
}

// encode encodes the report with the hash of a, and with a itself if whole is set.
func (r Report) encode(a Capabilities, whole bool) []byte {
	r.CapabilitiesID = a.id()
	r.Capabilities = nil
	if whole {
		r.Capabilities = &a
	}
	return protocol.Encode(r)
}

// decodeReport decodes a report and checks its bounds. Every member reaches the same verdict, so
// none forwards a report that another would reject.
func decodeReport(b []byte) (Report, error) {
	var r Report
	if len(b) > maxReport {
		return r, fmt.Errorf("reading a load report of %d bytes: %w", len(b), protocol.ErrBounds)
	}
	if err := protocol.Decode(b, &r); err != nil {
		return r, err
	}
	if !r.bounded() {
		return r, fmt.Errorf("reading a load report: %w", protocol.ErrBounds)
	}
	return r, nil
}

func (r Report) bounded() bool {
	validTTL := 0 <= r.TTL && r.TTL <= int(maxReportTTL/time.Second)
	if r.Seq == 0 || !validTTL || !r.Load.Bounded() {
		return false
	}
	if r.Capabilities == nil {
		return len(r.CapabilitiesID) == capabilitiesIDSize
	}
	return r.Capabilities.Has.Bounded() && bytes.Equal(r.Capabilities.id(), r.CapabilitiesID)
}
