package locate

import (
	"testing"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

func TestDelegationsOfAJobSharePolls(t *testing.T) {
	var polls Polls
	job := protocol.JobID([]byte("job"))
	first, leaveFirst := polls.join(job)
	second, leaveSecond := polls.join(job)
	now := time.Now()
	if !first.claim(now) || second.claim(now.Add(delegationPoll/2)) {
		t.Error("want exactly one request in a period")
	}
	leaveFirst()
	if !second.claim(now.Add(delegationPoll)) {
		t.Error("the remaining delegation did not take over")
	}
	leaveSecond()
	if len(polls.jobs) != 0 {
		t.Error("a job without delegations is still kept")
	}
}
