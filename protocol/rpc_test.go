package protocol

import (
	"bytes"
	"encoding/hex"
	"errors"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// sample is an RPC with a request and a response.
type sample struct {
	name                 string
	number               int
	q, a                 any
	question, answer     []byte
	toQuestion, toAnswer func([]byte) (any, error)
}

func sampleOf[Q Question, A Answer](c Call[Q, A], q Q, a A) sample {
	return sample{
		c.Name, c.Number, &q, &a, c.EncodeQuestion(&q), Encode(a),
		func(b []byte) (any, error) { return c.DecodeQuestion(b) },
		func(b []byte) (any, error) { return c.DecodeAnswer(b) },
	}
}

// samples returns every RPC, with all fields of its request and response set.
func samples(t testing.TB) []sample {
	t.Helper()
	key, worker := testKey(t, 1)
	at := time.Unix(1_800_000_000, 0)
	signed, err := sign(domainFact, []byte("body"), key)
	if err != nil {
		t.Fatal(err)
	}
	name, stamp := EntryName{Space: SpaceValues, Key: "k"}, Stamp{At: 7, By: worker}
	needs := Needs{Kinds: []ProgramKind{Wasm}, Funcs: []string{"f"}, Cores: 2, Memory: 5, Labels: []string{"gpu"}}
	state := JobState{
		Job: link("job"), Name: "count", State: StateRunning, Total: 3, Done: 1, Stewards: []peer.ID{worker}, Workers: map[peer.ID]int{worker: 1},
		Started: at, Policy: Policy{Strategy: AtRandom}, RunUntil: at, Wanted: 9, Mode: Strict,
	}
	by := Answerer{Boot: 7, Clock: at}
	entries := EntryAnswer{by, &Told{
		Entries: []Signed{signed}, Young: true, Promised: &stamp, More: true, Buckets: []int{3},
		Versions: []Version{{Name: name, Stamp: stamp, Sum: Digest{1}}}, Mark: 5, Gap: true,
	}}
	return []sample{
		sampleOf(HoldCall, Hold{
			Roots: []CID{link("a")}, Sources: []peer.ID{worker}, Job: link("job"),
			Receipts: []SignedReceipt{{Body: []byte("r"), Sig: []byte("s")}}, Blocks: []CID{link("b")}, Until: 9,
		}, PlainAnswer{Answerer{Boot: 7, Clock: at, Draining: true, Full: true, Error: "no"}}),
		sampleOf(HeldCall, Held{Roots: []CID{link("a"), link("b")}, Job: link("job"), Until: 9},
			HeldAnswer{Answerer: by, Held: []bool{true, false}, Can: &needs}),
		sampleOf(SubmitCall, Submit{Manifest: []byte("m")}, SubmitAnswer{Answerer: by, Copies: 2}),
		sampleOf(CommitCall, Commit{Manifest: []byte("m"), Facts: []Signed{signed}}, PlainAnswer{by}),
		sampleOf(CommitSmallCall, CommitSmall{Job: link("job"), Sent: Sent{{CID: NewCID(CodecRaw, []byte("a")), Data: []byte("a")}}, Facts: []Signed{signed}},
			PlainAnswer{by}),
		sampleOf(StatusCall, JobRef{Job: link("job"), Wide: true}, StatusAnswer{Answerer: by, Status: &state}),
		sampleOf(JobsCall, JobList{Limit: 10, From: 3}, JobsAnswer{Answerer: by, Jobs: []JobState{state, {}}, More: 4}), // one job is known only by its ID
		sampleOf(RunsCall, JobRef{Job: link("job"), From: 2, New: &NewRuns{Stage: 2, Have: []byte{1, 2}}}, RunsAnswer{Answerer: by, Runs: []TaskRun{
			{Task: Key{Index: 3}, Stage: "map", Worker: worker, Took: time.Second, Log: link("log"), Tail: []byte("x")},
		}}),
		sampleOf(CancelCall, Cancel{Job: link("job"), Fact: signed}, CancelAnswer{by, true}),
		sampleOf(ExplainCall, Explain{Job: link("job"), Task: &Key{Stage: 1, Index: 2}, From: 3}, ExplainAnswer{by, []Event{
			{At: at, Kind: EventBid, Tasks: []Key{{Stage: 1}}, Peer: worker, Peers: []peer.ID{worker}},
		}, &Now{State: "done", Text: "x"}, nil}),
		sampleOf(FindCall, Find{Roots: []CID{link("a")}}, FindAnswer{by, []Holders{{Peers: []peer.ID{worker}, Alone: true}, {}}}),
		sampleOf(LendCall, Lend{Needs: needs, Slots: 3}, LendAnswer{by, []Lent{{Peer: worker, Boot: 1 << 60, Slots: 4, Load: 1, Has: needs}}}),
		sampleOf(LookCall, Look{Names: []EntryName{name}}, entries),
		sampleOf(PromiseCall, Promise{Name: name, Ballot: stamp}, entries),
		sampleOf(KeepCall, Keep{Entries: []Signed{signed}, Accept: true}, entries),
		sampleOf(ListCall, List{Space: SpaceFiles, Prefix: "/a/", After: "/a/b", InFolder: true}, entries),
		sampleOf(CompareCall, Compare{Sums: []BucketSum{{Bucket: 3, Sum: Digest{1}}}}, entries),
		sampleOf(VersionsCall, Versions{Bucket: 3, After: name}, entries),
		sampleOf(WatchCall, Watch{Space: SpaceValues, Prefix: "k", Boot: 4, Mark: 5}, entries),
	}
}

// decodeAnything decodes a request of any RPC.
func decodeAnything(all []sample, b []byte) (any, error) {
	number, question, err := DecodeCall(b)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(all, func(s sample) bool { return s.number == number })
	if i < 0 {
		return nil, ErrBounds
	}
	return all[i].toQuestion(question)
}

func TestCallsRoundTrip(t *testing.T) {
	all := samples(t)
	for _, s := range all {
		if got, err := decodeAnything(all, s.question); err != nil || !reflect.DeepEqual(got, s.q) {
			t.Errorf("%s: %+v decodes as %+v, %v", s.name, s.q, got, err)
		}
		if got, err := s.toAnswer(s.answer); err != nil || !reflect.DeepEqual(got, s.a) {
			t.Errorf("%s: the answer %+v decodes as %+v, %v", s.name, s.a, got, err)
		}
	}
}

// TestCallEncodingIsStable checks wire compatibility between releases. The file testdata/calls.txt
// holds the samples as they were encoded when all requests were fields of one type and all
// responses of another.
func TestCallEncodingIsStable(t *testing.T) {
	text, err := os.ReadFile("testdata/calls.txt")
	if err != nil {
		t.Fatal(err)
	}
	was := map[string]string{}
	for line := range strings.Lines(string(text)) {
		name, b, _ := strings.Cut(strings.TrimSpace(line), " ")
		was[name] = b
	}
	for _, s := range samples(t) {
		name := strings.ReplaceAll(s.name, " ", "-")
		if got := hex.EncodeToString(s.question); got != was[name] {
			t.Errorf("%s encodes as %s, want %s", s.name, got, was[name])
		}
		answer := name + "-answer"
		if s.number > LookCall.Number && s.name != CommitSmallCall.Name { // the entry RPCs share one response
			answer = "look-answer"
		}
		if got := hex.EncodeToString(s.answer); got != was[answer] {
			t.Errorf("the response to %s encodes as %s, want %s", s.name, got, was[answer])
		}
	}
}

func TestQuestionsOutOfBoundsAreRefused(t *testing.T) {
	_, worker := testKey(t, 1)
	type raw = map[int]any
	all := samples(t)
	for name, b := range map[string][]byte{
		"nothing":             Encode(raw{}),
		"null":                Encode(raw{6: nil}),
		"an unknown call":     Encode(raw{99: JobList{}}),
		"two at once":         Encode(raw{5: JobRef{Job: link("job")}, 6: JobList{}}),
		"too many roots":      HeldCall.EncodeQuestion(&Held{Roots: make([]CID, MaxRoots+1)}),
		"a root without CID":  HoldCall.EncodeQuestion(&Hold{Roots: []CID{""}}),
		"too many sources":    HoldCall.EncodeQuestion(&Hold{Sources: slices.Repeat([]peer.ID{worker}, MaxSources+1)}),
		"too large a job":     SubmitCall.EncodeQuestion(&Submit{Manifest: make([]byte, MaxManifest+1)}),
		"too many facts":      CommitCall.EncodeQuestion(&Commit{Facts: make([]Signed, MaxFacts+1)}),
		"a commit of no job":  CommitSmallCall.EncodeQuestion(&CommitSmall{}),
		"runs of no stage":    RunsCall.EncodeQuestion(&JobRef{Job: link("job"), New: &NewRuns{Stage: -1}}),
		"too many runs known": RunsCall.EncodeQuestion(&JobRef{Job: link("job"), New: &NewRuns{Have: make([]byte, MaxTasks/8+1)}}),
		"too many versions": StatusCall.EncodeQuestion(&JobRef{
			Job: link("job"), Ended: &EndedJobs{Jobs: slices.Repeat([]JobVersion{{Job: link("job")}}, MaxEndedJobs+1)},
		}),
		"no job":               StatusCall.EncodeQuestion(&JobRef{}),
		"less than no jobs":    JobsCall.EncodeQuestion(&JobList{Limit: -1}),
		"before the first job": JobsCall.EncodeQuestion(&JobList{From: -1}),
		"a cancel of nothing":  CancelCall.EncodeQuestion(&Cancel{}),
		"to find nothing":      FindCall.EncodeQuestion(&Find{}),
		"to find too much":     FindCall.EncodeQuestion(&Find{Roots: slices.Repeat([]CID{link("a")}, MaxFind+1)}),
		"to lend no slots":     LendCall.EncodeQuestion(&Lend{}),
		"to lend them all":     LendCall.EncodeQuestion(&Lend{Slots: MaxTasks + 1}),
		"a source is nobody":   Encode(raw{1: raw{1: []CID{link("a")}, 2: []any{nil}}}),
	} {
		if got, err := decodeAnything(all, b); !errors.Is(err, ErrBounds) {
			t.Errorf("%s: decodes to %+v, %v", name, got, err)
		}
	}
}

func FuzzDecodeQuestion(f *testing.F) {
	all := samples(f)
	for _, s := range all {
		f.Add(s.question)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		q, err := decodeAnything(all, b)
		if err != nil {
			return
		}
		number, _, _ := DecodeCall(b)
		survives(t, map[int]any{number: q}, q, func(b []byte) (any, error) { return decodeAnything(all, b) })
	})
}

// FuzzDecodeAnswer decodes the input as the response of every RPC.
func FuzzDecodeAnswer(f *testing.F) {
	all := samples(f)
	for _, s := range all {
		f.Add(s.answer)
	}
	f.Add(Encode(map[int]any{7: []any{map[int]any{1: []int{0, 0}}}})) // a run without a worker
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, s := range all {
			if a, err := s.toAnswer(b); err == nil {
				survives(t, a, a, s.toAnswer)
			}
		}
	})
}

// survives checks that a decoded value is unchanged after it is encoded and decoded again.
func survives(t *testing.T, sent, v any, decode func([]byte) (any, error)) {
	t.Helper()
	again, err := decode(Encode(sent))
	if err != nil {
		t.Fatalf("%+v does not survive: %v", v, err)
	}
	if !bytes.Equal(Encode(again), Encode(v)) {
		t.Fatalf("%+v changes to %+v", v, again)
	}
}

func TestEndedStates(t *testing.T) {
	for state, want := range map[State]bool{
		StatePending: false, StateRunning: false, StateProvisional: false,
		StateFinal: true, StateFailed: true, StateCancelled: true,
	} {
		if state.Ended() != want {
			t.Errorf("%s: ended %v", state, !want)
		}
	}
}
