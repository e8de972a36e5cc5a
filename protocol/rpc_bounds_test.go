package protocol

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"
)

// read reports whether a response is accepted.
func read[A Answer](a any) error {
	_, err := Call[Held, A]{}.DecodeAnswer(Encode(a))
	return err
}

func TestAnswersOutOfBoundsAreRefused(t *testing.T) {
	_, worker := testKey(t, 1)
	bad := Key{Stage: MaxStages}
	many := slices.Repeat([]peer.ID{worker}, MaxSources+1)
	long, text := strings.Repeat("n", MaxName+1), strings.Repeat("t", MaxText+1)
	run := func(r TaskRun) error {
		r.Worker = worker
		return read[RunsAnswer](RunsAnswer{Runs: []TaskRun{r}})
	}
	event := func(e Event) error { return read[ExplainAnswer](ExplainAnswer{Story: []Event{e}}) }
	job := func(change func(*JobState)) error {
		s := JobState{Job: link("job")}
		change(&s)
		err := read[JobsAnswer](JobsAnswer{Jobs: []JobState{s}})
		if one := read[StatusAnswer](StatusAnswer{Status: &s}); !errors.Is(one, ErrBounds) {
			t.Errorf("accepted on its own: %+v", s)
		}
		return err
	}
	for name, err := range map[string]error{
		"a long error":               read[PlainAnswer](PlainAnswer{Answerer{Error: text}}),
		"too many held":              read[HeldAnswer](HeldAnswer{Held: make([]bool, MaxRoots+1)}),
		"negative copies":            read[SubmitAnswer](SubmitAnswer{Copies: -1}),
		"too many copies":            read[SubmitAnswer](SubmitAnswer{Copies: MaxCopies + 1}),
		"too many jobs":              read[JobsAnswer](JobsAnswer{Jobs: make([]JobState, MaxJobsListed+1)}),
		"fewer than no jobs more":    read[JobsAnswer](JobsAnswer{More: -1}),
		"too many runs":              read[RunsAnswer](RunsAnswer{Runs: slices.Repeat([]TaskRun{{Worker: worker}}, MaxRuns+1)}),
		"a run of no task":           run(TaskRun{Task: bad}),
		"a run that ends before":     run(TaskRun{Took: -1}),
		"a run of a long stage":      run(TaskRun{Stage: long}),
		"a run that says too much":   run(TaskRun{Failed: text}),
		"a run with a whole log":     run(TaskRun{Tail: make([]byte, MaxTail+1)}),
		"an ability without bounds":  read[HeldAnswer](HeldAnswer{Can: &Needs{Cores: -1}}),
		"less than nothing short":    read[HeldAnswer](HeldAnswer{Short: &Short{Roots: -1}}),
		"a long history":             read[ExplainAnswer](ExplainAnswer{Story: make([]Event, MaxStoryPage+1)}),
		"an event of no task":        event(Event{Tasks: []Key{bad}}),
		"an event of everybody":      event(Event{Peers: many}),
		"an event of a long kind":    event(Event{Kind: EventKind(long)}),
		"an event that says much":    event(Event{Text: text}),
		"an event before itself":     event(Event{Took: -1}),
		"an event less than once":    event(Event{Times: -1}),
		"an event of less room":      event(Event{Room: -1}),
		"a long state now":           read[ExplainAnswer](ExplainAnswer{Now: &Now{State: long}}),
		"a long reason now":          read[ExplainAnswer](ExplainAnswer{Now: &Now{Text: text}}),
		"a job of no state":          job(func(s *JobState) { s.State = "on holiday" }),
		"a job with a long name":     job(func(s *JobState) { s.Name = long }),
		"a job with a long error":    job(func(s *JobState) { s.Error = text }),
		"a job that waits long":      job(func(s *JobState) { s.Waiting = text }),
		"a job of less than none":    job(func(s *JobState) { s.Done = -1 }),
		"a job of negative bytes":    job(func(s *JobState) { s.BytesDone = -1 }),
		"a job of many copies":       job(func(s *JobState) { s.Copies = MaxCopies + 1 }),
		"a job of many coordinators": job(func(s *JobState) { s.Stewards = many }),
		"a job that trusts nobody":   job(func(s *JobState) { s.Distrusted = many }),
		"a job of no policy":         job(func(s *JobState) { s.Policy.Strategy = "mine" }),
		"a job of a long region":     job(func(s *JobState) { s.Region = strings.Repeat("r", MaxRegion+1) }),
		"a worker of less than 0":    job(func(s *JobState) { s.Workers = map[peer.ID]int{worker: -1} }),
		"too many found":             read[FindAnswer](FindAnswer{Found: make([]Holders, MaxFind+1)}),
		"too many lent":              read[LendAnswer](LendAnswer{Lent: slices.Repeat([]Lent{{Peer: worker}}, MaxLent+1)}),
		"lent of no slots":           read[LendAnswer](LendAnswer{Lent: []Lent{{Peer: worker, Slots: -1}}}),
		"too many entries":           read[EntryAnswer](EntryAnswer{Told: &Told{Entries: make([]Signed, MaxEntries+1)}}),
	} {
		if !errors.Is(err, ErrBounds) {
			t.Errorf("%s: accepted: %v", name, err)
		}
	}
}

// TestFullAnswersFit checks that a response with full lists passes the limits that apply before
// decoding.
func TestFullAnswersFit(t *testing.T) {
	_, worker := testKey(t, 1)
	jobs, runs, history := make([]JobState, MaxJobsListed), make([]TaskRun, MaxRuns), make([]Event, MaxStoryPage)
	for i := range jobs {
		jobs[i] = JobState{Job: link("job"), Stewards: []peer.ID{worker, worker, worker}, Workers: map[peer.ID]int{worker: 1}}
	}
	for i := range runs {
		runs[i] = TaskRun{Task: Key{Index: i}, Worker: worker, Log: link("log")}
	}
	for i := range history {
		history[i] = Event{Tasks: []Key{{Index: i}}, Peer: worker, Peers: []peer.ID{worker, worker, worker, worker}}
	}
	for _, s := range []sample{
		sampleOf(JobsCall, JobList{}, JobsAnswer{Jobs: jobs}),
		sampleOf(RunsCall, JobRef{}, RunsAnswer{Runs: runs}),
		sampleOf(ExplainCall, Explain{}, ExplainAnswer{Story: history}),
	} {
		if got, err := s.toAnswer(s.answer); err != nil || !reflect.DeepEqual(got, s.a) {
			t.Errorf("%s: %d bytes of %d items do not arrive: %v", s.name, len(s.answer), countItems(s.answer, MaxItems), err)
		}
	}
}

// TestManyItemsAreRefusedUnread sends input that would decode to a hundred times its size.
func TestManyItemsAreRefusedUnread(t *testing.T) {
	const each = 8 << 10
	list := append([]byte{0x99, each >> 8, each & 0xff}, bytes.Repeat([]byte{0xf6}, each)...) // of nulls
	task := append([]byte{0xa1, 2}, list...)                                                  // Awarded: its inputs
	var award bytes.Buffer
	award.Write([]byte{3, 0xa1, 3, 0x98, 200})
	for range 200 {
		award.Write(task)
	}
	if award.Len() > MaxMessage {
		t.Fatalf("%d bytes do not decode as a message", award.Len())
	}
	refused := testing.AllocsPerRun(1, func() {
		if m, err := DecodeMessage(award.Bytes()); !errors.Is(err, ErrBounds) || m != nil {
			t.Fatalf("decodes to %v, %v", m, err)
		}
	})
	if refused > 100 {
		t.Errorf("refusing it took %v allocations", refused)
	}
	for _, b := range [][]byte{{0x9f}, {0x58}, {0x5b, 255, 255, 255, 255, 255, 255, 255, 255}, {0x45, 1}, {0xff}} {
		if n := countItems(b, MaxItems); n != 1 {
			t.Errorf("%x has %d items", b, n)
		}
	}
}

// TestEmptyPeerIDIsRefused omits a peer ID, which Encode cannot do.
func TestEmptyPeerIDIsRefused(t *testing.T) {
	type raw = map[int]any
	nobody := []any{nil}
	for name, err := range map[string]error{
		"a run by nobody":          read[RunsAnswer](raw{7: []any{raw{1: []int{0, 0}}}}),
		"a job of no coordinators": read[StatusAnswer](raw{5: raw{10: nobody}}),
		"a job that trusts none":   read[JobsAnswer](raw{6: []any{raw{24: nobody}}}),
		"an event of nobody":       read[ExplainAnswer](raw{10: []any{raw{5: nobody}}}),
		"held by nobody":           read[FindAnswer](raw{13: []any{raw{1: nobody}}}),
		"lent is nobody":           read[LendAnswer](raw{14: []any{raw{3: 1}}}),
	} {
		if !errors.Is(err, ErrBounds) {
			t.Errorf("%s: accepted: %v", name, err)
		}
	}
	input := raw{1: link("in"), 2: 1, 3: nobody}
	award := Encode(raw{1: link("job"), 3: []any{raw{1: []int{0, 0}, 2: []any{input}}}})
	if got, err := DecodeMessage(append([]byte{(&Award{}).kind()}, award...)); !errors.Is(err, ErrBounds) {
		t.Errorf("an empty holder ID: decodes to %+v, %v", got, err)
	}
}

func TestEveryKindHasAName(t *testing.T) {
	named := map[string]bool{}
	for _, m := range []Message{&Offer{}, &Bid{}, &Award{}, &Ping{}, &Done{}, &Ack{}, &Announce{}, &Steal{}, &Loot{}, &Stolen{}, &Release{}, &Return{}, &Seat{}} {
		name := MessageName(EncodeMessage(m)[0])
		if want := strings.ToLower(strings.TrimPrefix(fmt.Sprintf("%T", m), "*protocol.")); name != want || named[name] {
			t.Errorf("%T is named %q", m, name)
		}
		named[name] = true
	}
	if MessageName(0) != "" || MessageName(255) != "" {
		t.Error("an unknown kind has a name")
	}
}

func TestCountItems(t *testing.T) {
	for want, v := range map[int]any{
		1: "some text",
		3: []string{"a", "b"},
		5: map[string]int{"a": 1 << 40, "b": 2},
		8: []any{[]byte("bytes"), link("a"), 1.5, []any{nil, true}},
	} {
		if got := countItems(Encode(v), MaxItems); got != want {
			t.Errorf("%v has %d items, want %d", v, got, want)
		}
	}
}
