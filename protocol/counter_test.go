package protocol

import (
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func TestControlCountersAlwaysFit(t *testing.T) {
	program := rapid.Custom(func(t *rapid.T) Counter {
		return Counter{Group: rapid.StringMatching("[a-z]{2}").Draw(t, "group"), N: 1}
	})
	control := rapid.SampledFrom([]Counter{FailedCommands(1), SkippedTasks(), ReusedTasks(), BytesRead(1)})
	rapid.Check(t, func(t *rapid.T) {
		added := slices.Concat(rapid.SliceOfN(program, MaxCounters, 2*MaxCounters).Draw(t, "program"), rapid.SliceOf(control).Draw(t, "control"))
		var list []Counter
		want := map[Counter]int64{}
		for _, c := range rapid.Permutation(added).Draw(t, "order") {
			list, _ = AddCounter(list, c)
			want[c]++
		}
		if !countersBounded(list) {
			t.Fatalf("a receipt cannot hold %v", list)
		}
		for c, n := range want {
			if got := counted(list, c); c.IsControl() && got != n {
				t.Fatalf("%s is %d, want %d", c.Name, got, n)
			}
		}
	})
}

func TestOutcomeSurvivesASignedReceipt(t *testing.T) {
	key, worker := testKey(t, 1)
	rapid.Check(t, func(t *rapid.T) {
		want := Outcome{
			FailedItems: rapid.IntRange(0, MaxTasks).Draw(t, "failed"), Skipped: rapid.Bool().Draw(t, "skipped"),
			Reused: rapid.Bool().Draw(t, "reused"), Read: rapid.Int64Min(0).Draw(t, "read"),
		}
		r := Receipt{Job: NewCID(CodecRaw, nil), Result: NewCID(CodecRaw, nil), Worker: worker}
		for i := range rapid.IntRange(0, MaxCounters).Draw(t, "counters") {
			r.Counters, _ = AddCounter(r.Counters, Counter{Group: string(rune('a' + i)), N: 1})
		}
		r.AddOutcome(want)
		signed, err := SignReceipts([]Receipt{r}, key)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := signed[0].Open(); err != nil || got.Outcome() != want {
			t.Fatalf("got %+v, %v; want the outcome %+v", got, err, want)
		}
	})
}

func TestFetchTimeDisplacesNoCounter(t *testing.T) {
	for n, want := range map[int]Outcome{MaxCounters - 3: {Fetching: 7}, MaxCounters - 2: {}, MaxCounters: {}} {
		var r Receipt
		for i := range n {
			r.Counters, _ = AddCounter(r.Counters, Counter{Group: string(rune('a' + i)), N: 1})
		}
		r.AddOutcome(Outcome{Fetching: 7})
		if got := r.Outcome(); got != want {
			t.Errorf("beside %d counters, the outcome is %+v, want %+v", n, got, want)
		}
	}
}

// TestOutcomeKeepsItsReleasedCounters holds the names that nodes of earlier releases look for.
func TestOutcomeKeepsItsReleasedCounters(t *testing.T) {
	var r Receipt
	r.AddOutcome(Outcome{FailedItems: 2, Skipped: true, Reused: true, Read: 3})
	want := []Counter{
		{Group: "meshnode", Name: "bytes read", N: 3}, {Group: "meshnode", Name: "failed commands", N: 2},
		{Group: "meshnode", Name: "failed tasks", N: 1}, {Group: "meshnode", Name: "reused tasks", N: 1},
	}
	if !slices.Equal(r.Counters, want) {
		t.Errorf("got %v, want %v", r.Counters, want)
	}
}
