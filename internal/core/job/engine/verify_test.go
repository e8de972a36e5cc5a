package engine

import (
	"bufio"
	"bytes"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/job/jobtest"
	"github.com/meshnode/meshnode/internal/core/net/mesh/meshtest"
	"github.com/meshnode/meshnode/protocol"
)

// A member with only the work role sends every kind of message that it must not.
func TestInvalidMessagesAreRefused(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		job, unknown := n.hangingJob(t), jobtest.JobID(0)
		expired, _ := n.expiredJob(t, job)
		p := n.addPeer(protocol.RoleWork)
		stranger, _ := meshtest.NewKey(t)
		noStage, noTask, task := protocol.Key{Stage: protocol.MaxStages - 1}, protocol.Key{Index: protocol.MaxTasks - 1}, protocol.Key{}
		badSignature := p.done(t, job, task)
		badSignature.Receipts[0].Sig = bytes.Repeat([]byte{1}, len(badSignature.Receipts[0].Sig))
		byStranger := &protocol.Done{Job: job, Number: 1, Receipts: []protocol.SignedReceipt{jobtest.Receipt(t, stranger, job, task)}}
		ofOtherJob := p.done(t, unknown, task)
		ofOtherJob.Job = job
		full := slices.Repeat([][]byte{bytes.Repeat([]byte{255}, protocol.MaxTasks/8)}, 16)
		fact := func(f protocol.Fact) *protocol.Done {
			f.Job = job
			return &protocol.Done{Job: job, Number: 1, Facts: []protocol.Signed{p.fact(t, f)}}
		}
		for name, c := range map[string]struct {
			cause api.Refusal
			bytes []byte
		}{
			"noise":                       {api.RefusedMalformed, []byte("\x05hello")},
			"a frame of a terabyte":       {api.RefusedBounds, []byte{255, 255, 255, 255, 255, 31}},
			"an unknown kind":             {api.RefusedMalformed, []byte{1, 200}},
			"an offer of a billion tasks": {api.RefusedBounds, frames(&protocol.Offer{Job: job, Tasks: 1 << 30})},
			"claims of negative tasks": {api.RefusedBounds,
				frames(&protocol.Ping{Claims: []protocol.Claim{{Job: job, Tasks: []protocol.Key{{Index: -1}}}}})},
			"an oversized bitmap":            {api.RefusedBounds, frames(&protocol.Announce{Job: job, Have: [][]byte{make([]byte, protocol.MaxTasks/8+1)}})},
			"bitmaps of an unknown job":      {api.RefusedJob, frames(&protocol.Announce{Job: unknown, Have: full[:8], Reply: true})},
			"a bid for an unknown job":       {api.RefusedJob, frames(&protocol.Bid{Job: unknown, Tasks: 1})},
			"an award of an unknown job":     {api.RefusedJob, frames(&protocol.Award{Job: unknown, Tasks: []protocol.Awarded{{}}})},
			"an award of an unknown task":    {api.RefusedTask, frames(&protocol.Award{Job: job, Tasks: []protocol.Awarded{{Task: noStage}}})},
			"an award of an expired job":     {api.RefusedExpired, frames(&protocol.Award{Job: expired, Tasks: []protocol.Awarded{{}}})},
			"loot of an unknown job":         {api.RefusedJob, frames(&protocol.Loot{Job: unknown, Tasks: []protocol.Awarded{{}}})},
			"loot of an unknown task":        {api.RefusedTask, frames(&protocol.Loot{Job: job, Tasks: []protocol.Awarded{{Task: noStage}}})},
			"a receipt of an unknown job":    {api.RefusedJob, frames(p.done(t, unknown, task))},
			"a receipt of another job":       {api.RefusedSignature, frames(ofOtherJob)},
			"a receipt of an unknown stage":  {api.RefusedTask, frames(p.done(t, job, noStage))},
			"a receipt of an unknown task":   {api.RefusedTask, frames(p.done(t, job, noTask))},
			"a receipt by a non-member":      {api.RefusedSigner, frames(byStranger)},
			"a receipt with a bad signature": {api.RefusedSignature, frames(badSignature)},
			"a failure of an unknown task": {api.RefusedTask,
				frames(fact(protocol.Fact{Kind: protocol.FailedRun, Run: &protocol.Failure{Task: noStage, Kind: protocol.FailExit}}))},
			"a final root":   {api.RefusedFinal, frames(fact(protocol.Fact{Kind: protocol.Final, Root: unknown}))},
			"a failed job":   {api.RefusedFinal, frames(fact(protocol.Fact{Kind: protocol.Failed, Text: "give up"}))},
			"a commit":       {api.RefusedSigner, frames(fact(protocol.Fact{Kind: protocol.Committed}))},
			"a removal":      {api.RefusedCancel, frames(fact(protocol.Fact{Kind: protocol.Removed}))},
			"a cancellation": {api.RefusedCancel, frames(fact(protocol.Fact{Kind: protocol.Cancelled}))},
			"a forgery after valid messages": {api.RefusedFinal,
				frames(&protocol.Ping{}, &protocol.Ack{Job: unknown}, fact(protocol.Fact{Kind: protocol.Final, Root: unknown}))},
		} {
			n.checkRefused(t, name, job, c.cause, func() { p.write(t, c.bytes) })
		}
		for _, d := range []*protocol.Done{byStranger, badSignature, p.done(t, job, noStage), p.done(t, job, noTask)} {
			if stored, err := n.Store.Has(t.Context(), protocol.NewCID(protocol.CodecRaw, d.Receipts[0].Block)); err != nil || stored {
				t.Errorf("the result in a refused receipt: stored=%v, %v", stored, err)
			}
		}

		// These are meaningless but harmless.
		keys, announced := []protocol.Key{noStage}, n.received("announce")
		p.send(t, &protocol.Steal{Slots: 1}, &protocol.Loot{Last: true}, &protocol.Release{Job: job, Tasks: keys},
			&protocol.Stolen{Job: unknown, From: n.id, Tasks: keys}, &protocol.Stolen{Job: job, From: n.id, Tasks: keys},
			&protocol.Release{Job: unknown, Tasks: keys}, &protocol.Return{Job: unknown, Tasks: keys}, &protocol.Return{Job: job, Tasks: keys},
			&protocol.Announce{Job: job, Have: full})
		await(t, "the last message", func() bool { return n.received("announce") > announced })
		if st := n.State(t.Context(), job); st == nil || st.State.Ended() {
			t.Fatalf("the job is %+v", st)
		}
	})
}

// rawCall sends any value as an RPC, and returns the error in the response.
func (p *testPeer) rawCall(t *testing.T, v any) string {
	t.Helper()
	s, err := p.Host.NewStream(t.Context(), p.to, protocol.CallProtocol)
	must(t, err)
	defer s.Reset()
	_ = s.SetDeadline(time.Now().Add(meshtest.Timeout))
	must(t, protocol.WriteFrame(s, protocol.Encode(v)))
	b, err := protocol.ReadFrame(bufio.NewReader(s), protocol.MaxMessage)
	must(t, err)
	a, err := protocol.HoldCall.DecodeAnswer(b)
	must(t, err)
	return a.Error
}

func TestInvalidCallsAreRefused(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		job := n.hangingJob(t)
		p := n.addPeer(protocol.RoleWork)
		old, expired := n.expiredJob(t, job)
		doc, err := n.Store.Get(t.Context(), job)
		must(t, err)
		byPeer, err := protocol.SignManifest(*n.manifest(job), p.Cluster.Key())
		must(t, err)
		damaged := bytes.Clone(doc)
		damaged[len(damaged)-1] ^= 1
		final := p.fact(t, protocol.Fact{Job: job, Kind: protocol.Final, Root: old})
		type raw = map[int]any
		cancel := func(fact protocol.Signed) string {
			return call(t, p, protocol.CancelCall, &protocol.Cancel{Job: job, Fact: fact})
		}
		submit := func(doc []byte) string { return call(t, p, protocol.SubmitCall, &protocol.Submit{Manifest: doc}) }
		commit := func(doc []byte, facts ...protocol.Signed) string {
			return call(t, p, protocol.CommitCall, &protocol.Commit{Manifest: doc, Facts: facts})
		}
		for name, c := range map[string]struct {
			cause api.Refusal
			call  func() (failure string)
		}{
			"an empty request": {api.RefusedBounds, func() string { return p.rawCall(t, raw{}) }},
			"two calls in one request": {api.RefusedBounds,
				func() string { return p.rawCall(t, raw{5: protocol.JobRef{Job: job}, 6: protocol.JobList{}}) }},
			"an unknown call": {api.RefusedBounds, func() string { return p.rawCall(t, raw{1000: protocol.JobList{}}) }},
			"noise":           {api.RefusedMalformed, func() string { return p.rawCall(t, "hello") }},
			"an empty root": {api.RefusedBounds,
				func() string { return call(t, p, protocol.HeldCall, &protocol.Held{Roots: []protocol.CID{""}}) }},
			"a submitter without the role": {api.RefusedSubmitter, func() string { return submit(byPeer) }},
			"an expired job":               {api.RefusedExpired, func() string { return submit(expired) }},
			"a damaged manifest":           {api.RefusedMalformed, func() string { return submit(damaged) }},
			"a cancellation of another's job": {api.RefusedCancel,
				func() string { return cancel(p.fact(t, protocol.Fact{Job: job, Kind: protocol.Cancelled})) }},
			"a final fact as a cancellation": {api.RefusedFinal, func() string { return cancel(final) }},
			"a final fact as a commit":       {api.RefusedFinal, func() string { return commit(doc, final) }},
			"a commit of an expired job":     {api.RefusedExpired, func() string { return commit(expired) }},
		} {
			n.checkRefused(t, name, job, c.cause, func() {
				if c.call() == "" {
					t.Errorf("%s: the call succeeded", name)
				}
			})
		}
	})
}

func TestJobFromFarFutureIsRefused(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		job, p := n.hangingJob(t), n.addPeer(protocol.RoleWork)
		n.checkRefused(t, "the commit", job, api.RefusedBounds, func() {
			if got := call(t, p, protocol.CommitCall,
				&protocol.Commit{Manifest: n.cloneManifest(t, job, 10*protocol.MaxLife)}); !strings.Contains(got, "clock") {
				t.Errorf("got the error %q, want a hint about the clock", got)
			}
		})
	})
}

func TestStealingAndReceiptsNeedWorkRole(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		job, p := n.hangingJob(t), n.addPeer(protocol.RoleSubmit)
		n.checkRefused(t, "a steal", job, api.RefusedSigner, func() { p.send(t, &protocol.Steal{Slots: 1, Has: n.Cluster.Capabilities()}) })
		n.checkRefused(t, "a receipt", job, api.RefusedSigner, func() { p.send(t, p.done(t, job, protocol.Key{})) })
	})
}

func TestReplayedReceiptCountsOnce(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		job, p := n.hangingJob(t), n.addPeer(protocol.RoleWork)
		done := p.done(t, job, protocol.Key{})
		for range 5 {
			p.send(t, done, done)
		}
		await(t, "all messages", func() bool { return n.received("done") == 10 })
		a, err := n.runs(t.Context(), n.id, &protocol.JobRef{Job: job})
		must(t, err)
		if len(a.Runs) != 1 || a.Runs[0].Worker != p.ID || n.State(t.Context(), job).Executions != 1 {
			t.Errorf("got the runs %+v, want one by the peer", a.Runs)
		}
	})
}

// This documents a limit of the trust model. Any member with the store role may have coordinated a
// job, so nodes accept its statement that the job is final, even with an invented root.
func TestMemberWithStoreRoleCanEndJob(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		job, p := n.hangingJob(t), n.addPeer(protocol.RoleStore)
		root := protocol.NewCID(protocol.CodecRaw, []byte("invented"))
		p.send(t, &protocol.Done{Job: job, Facts: []protocol.Signed{p.fact(t, protocol.Fact{Job: job, Kind: protocol.Final, Root: root})}})
		await(t, "the job to be final", func() bool { return n.State(t.Context(), job).State == protocol.StateFinal })
		var by peer.ID
		n.inLoop(t, func(_ time.Time, l *loop) { by = l.jobs[job].plan.Ended().By })
		if refused := n.refused(api.RefusedFinal); by != p.ID || refused != 0 {
			t.Errorf("the job was ended by %s, with %d refusals", by, refused)
		}
	})
}
