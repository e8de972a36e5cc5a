package main

import (
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/server/localapi/localtest"
	"github.com/meshnode/meshnode/protocol"
)

// partitioned turns a job into an array of scripts in the named scenario of a partition. The node is the laptop,
// and the other member the server.
func partitioned(n *localtest.Node, name string, st api.JobStatus) api.JobStatus {
	n.Members[0].Name, n.Members[1].Name = "laptop", "server"
	laptop, server := n.Members[0].ID, n.Members[1].ID
	st.Commands, st.Policy.Script = true, true
	if name == "met" {
		return withRivals(n, st, laptop, server)
	}

	st.State, st.Finished, st.Root = protocol.StateRunning, nil, ""
	if name == "away" {
		st.Cause = protocol.CauseAway
		st.Waiting = fmt.Sprintf("node %s reaches no stationary node (%s); it continues at 2026-01-02T03:14:05Z; to run it here, use meshnode job takeover %s",
			laptop, server, st.Job)
		return st
	}

	silent := api.JobRun{Task: "0/1", Worker: server, State: api.RunSilent, SilentSince: *st.Started, RepeatAt: st.Started.Add(protocol.Grace)}
	n.Runs = []api.JobRun{{Task: "0/0", Worker: laptop, State: api.RunRunning, Took: time.Second}, silent}
	st.Running, st.Silent, st.TakenOver = 2, []api.JobRun{silent}, true
	n.Errs["TakeOver"] = fmt.Errorf("%w: the job does not wait for a stationary node", api.ErrInput)
	return st
}

// withRivals lets both nodes run both tasks of a job. The server's runs count.
func withRivals(n *localtest.Node, st api.JobStatus, laptop, server peer.ID) api.JobStatus {
	n.Runs = []api.JobRun{
		{Task: "0/0", Worker: laptop, State: api.RunFailed, Took: time.Second, Result: n.Store(commandReport(0, "offline\n", 3, "model"))},
		{Task: "0/0", Worker: server, State: api.RunSucceeded, Took: time.Minute, Counts: true, Result: n.Store(commandReport(0, "fitted\n", 0))},
		{Task: "0/1", Worker: laptop, State: api.RunSuperseded, Reason: "another was preferred", Result: n.Store(commandReport(1, "half\n", 0))},
		{Task: "0/1", Worker: server, State: api.RunSucceeded, Counts: true},
	}
	n.Entries = []api.LogEntry{
		{Task: "0/0", Stage: "script", Worker: laptop, Took: time.Second, Log: "offline", CommandsFailed: 1, Discarded: true},
		{Task: "0/0", Stage: "script", Worker: server, Took: time.Minute, Log: "fitted"},
	}
	other := protocol.NewCID(protocol.CodecDagCBOR, []byte("other"))
	n.Changed = []api.ChangedOutcome{
		{Job: st.Job, Earlier: other, EarlierName: "fetch", Uncertain: true},
		{Job: other, Name: "echo-retry1", Earlier: st.Job, Retry: true},
	}
	n.Stories = map[string]api.Explanation{"0/0": {
		Job: st, Task: "0/0", Now: api.NowState{State: "done"}, Runs: []api.RunShare{{Peer: laptop, CommandsFailed: 1, Discarded: true}},
		Events: []api.StoryEvent{
			{At: *st.Started, Kind: protocol.EventReopened, Peer: server, Text: "it was still running"},
			{At: *st.Started, Kind: protocol.EventSuperseded, Peer: laptop, Peers: []peer.ID{server}},
		},
	}}
	st.Rivals, st.Ambiguous, st.Reopened = 2, true, "task 0/0 had succeeded on node "+server.String()
	return st
}
