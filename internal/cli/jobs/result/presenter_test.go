package result

import (
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

func TestEachKindHasAPresenter(t *testing.T) {
	for kind := range protocol.KindSchedule + 1 {
		err := presenters[kind].check(Output{}, api.JobStatus{})
		if hasResult := kind != protocol.KindService; (err == nil) != hasResult {
			t.Errorf("kind %d: got %v", kind, err)
		}
	}
}
