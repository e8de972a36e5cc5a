package retention

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/job/jobtest"
	"github.com/meshnode/meshnode/internal/core/job/ledger"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

func block(name string) protocol.CID { return protocol.NewCID(protocol.CodecRaw, []byte(name)) }

// fakeEngine knows the summary of one job.
type fakeEngine struct {
	Engine
	summary *ledger.Summary
}

func (e fakeEngine) Summary(context.Context, protocol.CID) *ledger.Summary { return e.summary }

// scenario is the state of a job that reads "input" and "splits", maps them to "shuffled" with a
// "log", reduces that to a "part", and links the parts with a "join".
type scenario struct {
	copies                                int
	end                                   protocol.FactKind // zero while the job is open
	released, expired, remote, noManifest bool
	items                                 bool // the job has items, "content", a "record" and an "envelope"
	merges                                bool // it is a job of commands, whose first part has a "rival"
	allParts                              bool // the second of the two parts is done too
}

func (s scenario) setUp(t *testing.T) (p *Policy, job protocol.CID, names map[protocol.CID]string) {
	node := clustertest.New(t, clustertest.Config{Setup: func(m *clustertest.Member) {
		store, replicas := jobtest.Storage(t, m)
		p = &Policy{Engine: fakeEngine{}, Cluster: m.Cluster, Store: store, Ledgers: ledger.NewStore(store, m.Logger), Replicas: replicas, Logger: m.Logger}
	}}).Member(0)
	m := jobtest.Manifest(1)
	program := m.Stages[0].Steps[0]
	m.Stages = scheduler.Stages(scheduler.Chain{Table: block("splits"), Splits: 2, Map: program, Reduce: &program, Partitions: 2})
	m.Copies, m.Inputs = s.copies, []protocol.CID{block("input")}
	if s.items {
		m.Items, m.Content, m.Record = 5, []protocol.CID{block("content")}, block("record")
		m.Secrets = &protocol.Secrets{
			Names: []string{protocol.NoSecret}, Envelope: block("envelope"), Recipients: []peer.ID{node.Cluster.ID()}, Env: true,
		}
	}
	if s.merges {
		m.Mode = protocol.Provenance
		m.Stages[m.DataStage()].Steps[0] = protocol.Program{Kind: protocol.Exec, Command: "true", Errands: true}
	}
	if s.remote {
		m.Region = "elsewhere"
	}
	doc, err := protocol.SignManifest(*m, node.Cluster.Key())
	jobtest.Must(t, err)
	job = protocol.JobID(doc)
	if !s.noManifest {
		jobtest.Must(t, p.Store.Put(t.Context(), job, doc))
	}
	data := scheduler.DataStage(m)
	receipts := []protocol.Receipt{
		{Job: job, Worker: node.ID, Result: block("shuffled"), Log: block("log")},
		{Job: job, Worker: node.ID, Result: block("part"), Task: protocol.Key{Stage: data}},
		{Job: job, Worker: node.ID, Result: block("join"), Task: protocol.Key{Stage: data + 1}},
	}
	if s.merges {
		receipts = append(receipts, protocol.Receipt{Job: job, Worker: node.ID, Result: block("rival"), Task: protocol.Key{Stage: data}})
	}
	if s.allParts {
		receipts = append(receipts, protocol.Receipt{Job: job, Worker: node.ID, Result: block("part"), Task: protocol.Key{Stage: data, Index: 1}})
	}
	signed, err := protocol.SignReceipts(receipts, node.Cluster.Key())
	jobtest.Must(t, err)
	b, err := ledger.Verify(nil, &protocol.Done{Job: job, Receipts: signed})
	jobtest.Must(t, err)
	jobtest.Must(t, p.Store.PutMetas(ledger.ReceiptRecords(job, b.Receipts)))

	var outcome ledger.Outcome
	if s.end == protocol.Final {
		outcome = ledger.Outcome{Parts: []protocol.CID{block("part")}, Joins: []protocol.CID{block("join")}}
		p.Engine = fakeEngine{summary: &ledger.Summary{End: s.end, Outcome: &outcome}}
	} else if s.end == protocol.Failed {
		p.Engine = fakeEngine{summary: &ledger.Summary{End: s.end, State: protocol.JobState{Voidable: s.merges}}}
	} else if s.end == protocol.Cancelled {
		p.Engine = fakeEngine{summary: &ledger.Summary{End: s.end}}
	}
	if s.released {
		jobtest.Must(t, p.Ledgers.Release(job, outcome))
	}
	if s.expired {
		node.Clock.SetOffset(time.Until(m.KeepUntil) + time.Second)
	}
	names = map[protocol.CID]string{job: "manifest"}
	for _, name := range []string{"input", "splits", "shuffled", "log", "part", "join", "content", "record", "envelope", "rival"} {
		names[block(name)] = name
	}
	return p, job, names
}

func describe(item scheduler.Item) string {
	text := fmt.Sprint(item.Copies)
	for _, flag := range []struct {
		set  bool
		name string
	}{
		{item.Kind == scheduler.ItemBlock, "block"}, {item.Primary, "primary"}, {item.Ranked, "ranked"},
		{item.Job != "", "receipt"}, {!item.Until.IsZero(), "lease"},
	} {
		if flag.set {
			text += " " + flag.name
		}
	}
	return text
}

func TestItems(t *testing.T) {
	type items = map[string]string
	for name, c := range map[string]struct {
		scenario
		want items
	}{
		"open": {scenario{copies: 3}, items{
			"part": "3 receipt", "join": "3 block receipt", "shuffled": "2 receipt",
			"manifest": "3 block lease", "input": "3 lease", "splits": "3 lease", "log": "2 lease",
		}},
		"open, with all parts": {scenario{copies: 3, allParts: true}, items{
			"part": "3 receipt", "join": "3 block receipt", "shuffled": "obsolete",
			"manifest": "3 block lease", "input": "3 lease", "splits": "3 lease", "log": "2 lease",
		}},
		"open with one copy": {scenario{copies: 1}, items{
			"part": "1 receipt", "join": "1 block receipt", "shuffled": "1 receipt",
			"manifest": "1 block lease", "input": "1 lease", "splits": "1 lease", "log": "1 lease",
		}},
		"final": {scenario{copies: 3, end: protocol.Final}, items{
			"ledger": "3 primary ranked", "part": "3 primary receipt", "join": "3 block primary receipt", "shuffled": "obsolete",
			"manifest": "3 block lease", "input": "3 lease", "splits": "3 lease", "log": "2 lease",
		}},
		"final with one copy": {scenario{copies: 1, end: protocol.Final}, items{
			"ledger": "1 primary ranked", "part": "1 primary receipt", "join": "1 block primary receipt", "shuffled": "obsolete",
			"manifest": "1 block lease", "input": "1 lease", "splits": "1 lease", "log": "1 lease",
		}},
		"final in another region": {scenario{copies: 3, end: protocol.Final, remote: true}, items{
			"part": "3 receipt", "join": "3 block receipt", "shuffled": "obsolete",
			"manifest": "3 block lease", "input": "3 lease", "splits": "3 lease", "log": "2 lease",
		}},
		"failed": {scenario{copies: 3, end: protocol.Failed}, items{
			"ledger": "3 primary ranked", "part": "obsolete", "join": "obsolete", "shuffled": "obsolete",
			"manifest": "3 block lease", "input": "3 lease", "splits": "3 lease", "log": "2 lease",
		}},
		"released": {scenario{copies: 3, end: protocol.Final, released: true}, items{
			"ledger": "3 primary ranked", "part": "3 primary receipt", "join": "3 block primary receipt", "shuffled": "obsolete",
			"manifest": "3 block lease", "log": "2 lease",
		}},
		"items, failed and released": {scenario{copies: 3, end: protocol.Failed, released: true, items: true}, items{
			"ledger": "3 primary ranked", "part": "3 receipt", "join": "3 block receipt", "shuffled": "obsolete",
			"manifest": "3 block lease", "record": "3 lease", "envelope": "3 lease", "log": "2 lease",
		}},
		"expired": {scenario{copies: 3, end: protocol.Final, expired: true}, items{
			"part": "obsolete", "join": "obsolete", "shuffled": "obsolete",
			"manifest": "obsolete", "input": "obsolete", "splits": "obsolete", "log": "obsolete",
		}},
		"without a manifest": {scenario{copies: 3, noManifest: true}, items{"part": "2 receipt", "join": "2 receipt", "shuffled": "2 receipt"}},
	} {
		t.Run(name, func(t *testing.T) {
			p, job, names := c.setUp(t)
			needed, obsolete, err := p.Items(t.Context(), job)
			jobtest.Must(t, err)
			got := items{} // a root that is listed twice gets both descriptions
			for _, item := range needed {
				if item.Kind == scheduler.ItemLedger {
					got["ledger"] += describe(item)
				} else {
					got[names[item.Root]] += describe(item)
				}
			}
			for _, root := range obsolete {
				got[names[root]] += "obsolete"
			}
			if !maps.Equal(got, c.want) {
				t.Errorf("got  %q\nwant %q", got, c.want)
			}
		})
	}
}

func TestKeep(t *testing.T) {
	for name, c := range map[string]struct {
		scenario
		roots, alone []string
	}{
		"final":            {scenario{copies: 3, end: protocol.Final}, []string{"input", "join", "log", "part", "splits"}, []string{"manifest"}},
		"released":         {scenario{copies: 3, end: protocol.Final, released: true}, []string{"log", "part"}, []string{"join", "manifest"}},
		"failed, released": {scenario{copies: 3, end: protocol.Failed, released: true}, []string{"log"}, []string{"manifest"}},
		"items": {scenario{copies: 3, items: true},
			[]string{"content", "envelope", "input", "join", "log", "part", "record", "shuffled", "splits"}, []string{"manifest"}},
		"items, released": {scenario{copies: 3, end: protocol.Final, released: true, items: true},
			[]string{"envelope", "log", "part", "record"}, []string{"join", "manifest"}},
		"items, failed": {scenario{copies: 3, end: protocol.Failed, released: true, items: true},
			[]string{"envelope", "join", "log", "part", "record", "shuffled"}, []string{"manifest"}},
		"without a manifest": {scenario{copies: 3, noManifest: true}, []string{"join", "log", "part", "shuffled"}, []string{"manifest"}},
		"commands keep the results of all runs": {scenario{copies: 3, end: protocol.Final, released: true, merges: true},
			[]string{"log", "part", "rival"}, []string{"join", "manifest"}},
		"canceled commands": {scenario{copies: 3, end: protocol.Cancelled, released: true, merges: true},
			[]string{"join", "log", "part", "rival", "shuffled"}, []string{"manifest"}},
		"commands that may reopen": {scenario{copies: 3, end: protocol.Failed, released: true, merges: true},
			[]string{"join", "log", "part", "rival", "shuffled"}, []string{"manifest"}},
	} {
		t.Run(name, func(t *testing.T) {
			p, job, names := c.setUp(t)
			var kept storage.Kept
			jobtest.Must(t, p.Keep(t.Context(), job, &kept))
			named := func(roots []protocol.CID) (out []string) {
				for _, root := range roots {
					out = append(out, names[root])
				}
				return slices.Sorted(slices.Values(out))
			}
			if roots, alone := named(kept.Roots), named(kept.Alone); !slices.Equal(roots, c.roots) || !slices.Equal(alone, c.alone) {
				t.Errorf("kept %q and %q, want %q and %q", roots, alone, c.roots, c.alone)
			}
		})
	}
}

func TestDroppedRunsAreNotNeeded(t *testing.T) {
	p, job, names := scenario{copies: 3}.setUp(t)
	for _, step := range []struct {
		before int
		err    error
		want   []string
	}{
		{1, context.DeadlineExceeded, nil},
		{1, nil, []string{"shuffled", "log"}},
		{0, nil, []string{"shuffled", "log"}}, // from a node that is behind
	} {
		p.Lookup = func(context.Context, protocol.CID) (protocol.JobState, error) {
			return protocol.JobState{Schedule: protocol.ScheduleState{Dropped: protocol.PastRuns{Before: step.before}}}, step.err
		}
		p.CatchUp(t.Context(), job)
		_, obsolete, err := p.Items(t.Context(), job)
		jobtest.Must(t, err)
		var got []string
		for _, root := range obsolete {
			got = append(got, names[root])
		}
		if !slices.Equal(got, step.want) {
			t.Errorf("after %+v, %q are obsolete", step, got)
		}
	}
}

func TestFailedScriptKeepsItsInputsForAWeek(t *testing.T) {
	m, failed := &protocol.Manifest{Policy: protocol.Policy{Script: true}}, time.Now()
	s := &ledger.Summary{End: protocol.Failed, State: protocol.JobState{Finished: failed}}
	late := failed.Add(protocol.KeepFor + time.Hour)
	if failedLongAgo(m, s, failed.Add(protocol.KeepFor)) || !failedLongAgo(m, s, late) {
		t.Error("the inputs must be kept for exactly KeepFor")
	}
	if s.End = protocol.Final; failedLongAgo(m, s, late) {
		t.Error("a final job must verify the copies of its result first")
	}
}

func TestDetachedCommandsKeepTheirInputsAsAScriptDoes(t *testing.T) {
	m := jobtest.Manifest(1)
	m.Stages[0].Steps[0] = protocol.Program{Kind: protocol.Exec, Command: "true", Errands: true}
	s := &ledger.Summary{End: protocol.Failed, State: protocol.JobState{Finished: m.Created}}
	late := m.Created.Add(protocol.KeepFor + time.Hour)
	if failedLongAgo(m, s, late) || !m.InputsUntil(m.Created).Equal(m.KeepUntil) {
		t.Error("commands with a shorter life must keep their inputs until they expire")
	}

	m.KeepUntil = m.Created.Add(protocol.MaxLife)
	if lease := m.InputsUntil(m.Created).Sub(m.Created); !failedLongAgo(m, s, late) || lease > 2*protocol.KeepFor {
		t.Errorf("commands that may run for a year keep their inputs for %v", lease)
	}
}

// A Python job may run for 359 days, so its result stays for that long too, however early it ends.
func TestResultOfItemsStaysUntilTheJobExpires(t *testing.T) {
	ended := time.Now()
	m := jobtest.Manifest(1)
	m.Items = 5
	m.KeepUntil = ended.Add(protocol.MaxLife)
	m.RunUntil = m.KeepUntil.Add(-protocol.KeepFor)
	part := block("part")
	summary := &ledger.Summary{End: protocol.Final, State: protocol.JobState{Finished: ended}, Outcome: &ledger.Outcome{Parts: []protocol.CID{part}}}

	now := ended.Add(300 * 24 * time.Hour)
	j := jobData{manifest: m, summary: summary, local: true, released: true, now: now, expired: scheduler.LifeOf(m, now) >= scheduler.Expired}
	if needed, _ := j.items(); !slices.ContainsFunc(needed, func(item scheduler.Item) bool { return item.Root == part }) {
		t.Error("the result is no longer needed")
	}
}

func TestJobWithFailedTasksKeepsItsInputsForAWeek(t *testing.T) {
	ended := time.Now()
	m := &protocol.Manifest{RunUntil: ended.Add(protocol.MaxLife), KeepUntil: ended.Add(protocol.MaxLife)}
	s := &ledger.Summary{End: protocol.Final, State: protocol.JobState{Finished: ended, Voidable: true}}
	if !awaitsReopening(m, s, ended.Add(protocol.KeepFor)) || awaitsReopening(m, s, ended.Add(protocol.KeepFor+time.Hour)) {
		t.Error("the inputs must be kept for exactly KeepFor")
	}
	if s.State.Voidable = false; awaitsReopening(m, s, ended) {
		t.Error("a job that has succeeded never reopens")
	}
}

func TestManifestIsVerifiedUntilJobHasEnded(t *testing.T) {
	p, job, _ := scenario{copies: 1}.setUp(t)
	doc, err := p.Store.Get(t.Context(), job)
	jobtest.Must(t, err)
	var signed protocol.Signed
	jobtest.Must(t, protocol.Decode(doc, &signed))
	signed.Sig = make([]byte, len(signed.Sig))
	doc = protocol.Encode(signed)
	job = protocol.JobID(doc)
	jobtest.Must(t, p.Store.Put(t.Context(), job, doc))

	if p.manifestOf(t.Context(), job, nil) != nil {
		t.Error("accepted the invalid signature of a job that has not ended")
	}
	if p.manifestOf(t.Context(), job, &ledger.Summary{End: protocol.Final}) == nil {
		t.Error("verified the signature of an ended job again")
	}
}

func TestTableKeysDoNotKeepVariables(t *testing.T) {
	m := jobtest.Manifest(1)
	m.Record = block("record")
	m.Secrets = &protocol.Secrets{Envelope: block("envelope"), Env: true}
	m.Stages[0].Steps[0] = protocol.Program{Kind: protocol.Builtin, Func: "table-group"}
	if got := recordOf(m); !slices.Equal(got, []protocol.CID{m.Record}) {
		t.Errorf("got %v, want only the record %v", got, m.Record)
	}
}
