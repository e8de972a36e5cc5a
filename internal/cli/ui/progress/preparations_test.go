package progress

import (
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

func TestOnlyOneLongPreparationIsNoted(t *testing.T) {
	var p Preparations
	for _, c := range []struct {
		took, left time.Duration
		noted      bool
	}{
		{time.Second, time.Hour, false},
		{3 * time.Second, time.Second, false},
		{4 * time.Second, 9 * time.Second, true},
		{time.Minute, time.Minute, false},
	} {
		got := p.Observe(api.JobStatus{Preparing: []protocol.Preparation{
			{Worker: "a", What: "less", Total: 1},
			{Worker: "b", What: "the files", Done: 1, Total: 9, Took: c.took, Left: c.left},
		}})
		isComplete := strings.HasPrefix(got, "preparing the files on ") && strings.HasSuffix(got, ": 1 B of 9 B, 9s left, and 1 more")
		if c.noted && !isComplete || !c.noted && got != "" {
			t.Errorf("after %v with %v left: got %q", c.took, c.left, got)
		}
	}
}
