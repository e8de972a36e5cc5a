package engine

import (
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

func TestRestartsOfAReplicaStoreNoRecords(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		ctx := t.Context()
		doc, err := n.Store.Get(ctx, n.finalJob(t))
		must(t, err)
		m, err := protocol.OpenManifest(doc)
		must(t, err)
		m.Policy.Script = true
		m.Access.Port = 8000
		m.Service = protocol.Service{Min: 1, Max: 1}
		m.Stages[0].Tasks = m.Service.Tasks()
		job, err := n.submit.Resubmit(ctx, *m)
		must(t, err)

		time.Sleep(5 * time.Minute)
		if st := n.State(ctx, job).Service; st.Restarts <= scheduler.KeptExits || !st.CrashLoop {
			t.Fatalf("the service is %+v", st)
		}
		stored, err := n.Ledgers.Read(ctx, job)
		must(t, err)
		if len(stored.Facts) != 1 || len(stored.Receipts) > 0 {
			t.Errorf("the ledger has %d facts and %d receipts", len(stored.Facts), len(stored.Receipts))
		}
		n.inLoop(t, func(_ time.Time, l *loop) {
			if kept := len(l.jobs[job].exitLogs); kept != scheduler.KeptExits {
				t.Errorf("%d logs are protected", kept)
			}
		})
		logs := 0
		must(t, n.jobs.Logs(ctx, job, func(e api.LogEntry) error {
			if strings.Contains(e.Failed, "status 0") && strings.HasPrefix(e.Log, "read ") {
				logs++
			}
			return nil
		}))
		if logs == 0 { // in virtual time, the runs are identical and are listed once
			t.Error("no exit has its log")
		}

		_, noResult := n.jobs.Result(ctx, job, io.Discard)
		for _, err := range []error{noResult, n.jobs.Withdraw(ctx, job, protocol.Key{})} {
			if !errors.Is(err, api.ErrInput) {
				t.Errorf("got %v instead of a refusal", err)
			}
		}
		must(t, n.jobs.Stop(ctx, job))
		if st := n.State(ctx, job); st.State != protocol.StateCancelled {
			t.Errorf("a stopped service is %s", st.State)
		}
	})
}
