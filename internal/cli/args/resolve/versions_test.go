package resolve

import (
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

func TestChoose(t *testing.T) {
	const me, other = peer.ID("me"), peer.ID("other")
	script := func(by peer.ID) api.JobStatus { return api.JobStatus{Submitter: by} }
	open := func(by peer.ID) api.JobStatus { return api.JobStatus{Submitter: by, Service: &api.ServiceStatus{}} }
	ended := func(by peer.ID) api.JobStatus {
		st := open(by)
		st.State = protocol.StateCancelled
		return st
	}
	for name, c := range map[string]struct {
		named []api.JobStatus
		want  int
	}{
		"ordinary jobs":          {[]api.JobStatus{script(other), script(me)}, 0},
		"a canceled update":      {[]api.JobStatus{ended(me), open(me)}, 1},
		"another member's name":  {[]api.JobStatus{open(other), open(me)}, 1},
		"a repeated cancel":      {[]api.JobStatus{open(other), ended(me)}, 1},
		"only another member's":  {[]api.JobStatus{ended(other), open(other)}, 1},
		"an older foreign one":   {[]api.JobStatus{ended(me), open(other)}, 0},
		"a script after service": {[]api.JobStatus{script(me), open(me)}, 0},
	} {
		c.named[c.want].Name = "wanted"
		if got, which := choose(c.named, me); got.Name != "wanted" {
			t.Errorf("%s: chose %s, which is not job %d", name, which, c.want)
		}
	}
}
