package overview

import (
	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// service presents a job with replicas.
type service struct{ batch }

// style does not follow a service, which would never give up its place among the followed jobs. Only the
// status of a service lists its replicas.
func (service) style() Style { return Style{Noun: "service", NeedsStatus: true} }

func (service) renewal(protocol.CID) string { return "submit it again with --update" }

// forwards returns one way to the declared port of all replicas, and one to each of their other ports. The
// submitter can also reach a service that has no replica.
func (service) forwards(_ api.JobStatus, ports []api.Port, by forwarder) []Forward {
	if len(ports) == 0 && by.isSubmitter {
		return []Forward{{Command: by.command}}
	}
	return by.list(ports, func(p api.Port) bool { return !p.Declared })
}
