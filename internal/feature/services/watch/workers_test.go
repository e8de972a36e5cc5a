package watch

import (
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/core/job/service"
	"github.com/meshnode/meshnode/protocol"
)

func TestSilenced(t *testing.T) {
	for _, c := range []struct {
		silence      time.Duration
		before, want protocol.ReplicaState
	}{
		{silenceTimeout, protocol.ReplicaStarting, protocol.ReplicaStarting},
		{silenceTimeout, protocol.ReplicaReady, service.Unreachable},
		{silenceTimeout, protocol.ReplicaDraining, protocol.ReplicaUnready},
		{silenceTimeout, protocol.ReplicaUnready, protocol.ReplicaUnready},
		{maxUnreachable / 2, service.Unreachable, service.Unreachable},
		{maxUnreachable, service.Unreachable, protocol.ReplicaUnready},
	} {
		if got := silenced([]protocol.Replica{{State: c.before}}, c.silence)[0].State; got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}
