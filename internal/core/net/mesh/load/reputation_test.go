package load

import (
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/core/net/mesh/meshtest"
)

// TestReputationDecays checks the fault arithmetic, and that honest behavior stays within the
// limits.
func TestReputationDecays(t *testing.T) {
	now := time.Unix(1_000_000, 0)
	_, p := meshtest.NewKey(t)
	c := newReputation()
	for i := range maxFaults + 1 {
		if cut := c.penalize(p, now); cut != (i == maxFaults) || c.ignored(p, now) != (i == maxFaults) {
			t.Fatalf("fault %d: %v", i+1, c.faults(p, now))
		}
	}
	if got := c.score(p, now); got >= -maxFaults*maxFaults {
		t.Errorf("the score of an ignored one is %v", got)
	}
	if later := now.Add(faultHalfLife); c.ignored(p, later) || c.faults(p, later) != (maxFaults+1)/2. {
		t.Errorf("after %v: %v", faultHalfLife, c.faults(p, later))
	}
	if later := now.Add(4 * faultHalfLife); c.score(p, later) != 0 {
		t.Errorf("the score is %v in the end", c.score(p, later))
	}
	for range 10 * faultCap {
		c.penalize(p, now)
	}
	if c.ignored(p, now.Add(6*faultHalfLife)) {
		t.Error("a flood is never forgiven")
	}
	_, q := meshtest.NewKey(t)
	for i := range frameBurst {
		if c.frame(q, now) {
			t.Fatalf("frame %d is one too many", i+1)
		}
	}
	if !c.frame(q, now) || c.frame(q, now.Add(time.Second)) {
		t.Error("the frame rate limit is wrong")
	}
	for i := range 3600 { // the highest rate of an honest author
		at := now.Add(time.Duration(i) * minReportInterval)
		if excess, _ := c.report(q, at); excess {
			t.Fatalf("report %d is one too many", i+1)
		}
	}
	c.sweep(now.Add(time.Hour + 2*reputationTTL))
	if len(c.peers) != 0 {
		t.Errorf("%d records were not swept", len(c.peers))
	}
}
