package activity

import (
	"cmp"
	"math"
	"regexp"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// maxPorts bounds the ports that one member lists.
const maxPorts = 128

// port is an api.Port on the wire.
type port struct {
	Job       protocol.CID `cbor:"1,keyasint,omitzero"`
	Task      string       `cbor:"2,keyasint"`
	Port      int          `cbor:"3,keyasint"`
	Declared  bool         `cbor:"4,keyasint,omitempty"`
	Listening bool         `cbor:"5,keyasint,omitempty"`
	Allowed   bool         `cbor:"6,keyasint,omitempty"`
}

// taskForm matches STAGE/INDEX. Nothing else may pass, because users copy it into a command.
var taskForm = regexp.MustCompile(`^\d{1,9}/\d{1,9}$`)

func (p port) invalid() bool {
	validPort := 1 <= p.Port && p.Port <= math.MaxUint16
	return !validPort || !taskForm.MatchString(p.Task) || !p.Job.Defined()
}

// encodePorts returns the first ports in the order of comparePorts.
func encodePorts(ports []api.Port) (out []port) {
	slices.SortFunc(ports, comparePorts)
	for _, p := range ports[:min(len(ports), maxPorts)] {
		out = append(out, port{p.Job, p.Task, p.Port, p.Declared, p.Listening, p.Allowed})
	}
	return out
}

func (p port) decode(node peer.ID) api.Port {
	return api.Port{Job: p.Job, Task: p.Task, Node: node, Port: p.Port, Declared: p.Declared, Listening: p.Listening, Allowed: p.Allowed}
}

// comparePorts orders ports by job and task. The shorter of two tasks has the lower index.
func comparePorts(a, b api.Port) int {
	return cmp.Or(cmp.Compare(a.Job, b.Job), cmp.Compare(len(a.Task), len(b.Task)), cmp.Compare(a.Task, b.Task),
		cmp.Compare(a.Port, b.Port), cmp.Compare(a.Node, b.Node))
}
