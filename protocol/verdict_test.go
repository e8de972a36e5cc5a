package protocol

import (
	"errors"
	"slices"
	"strings"
	"testing"
)

func TestTaskSet(t *testing.T) {
	var s TaskSet
	want := []int{0, 7, 8, MaxTasks - 1}
	for _, index := range slices.Concat(want, want) {
		s.Add(index)
	}
	if got := slices.Collect(s.All()); !slices.Equal(got, want) || s.Len() != len(want) || s.Has(1) || s.Has(MaxTasks) {
		t.Errorf("the set has %d tasks: %v", s.Len(), got)
	}
}

func TestVerdictsAreBounded(t *testing.T) {
	key, _ := testKey(t, 1)
	all := &Verdict{Failed: make(TaskSet, MaxTasks/8)}
	for name, c := range map[string]struct {
		Fact
		valid bool
	}{
		"the largest failure":     {Fact{Kind: Failed, Text: strings.Repeat("x", MaxText), Verdict: all}, true},
		"too many tasks":          {Fact{Kind: Failed, Verdict: &Verdict{Failed: make(TaskSet, MaxTasks/8+1)}}, false},
		"a verdict without end":   {Fact{Kind: Cancelled, Verdict: &Verdict{}}, false},
		"a negative epoch":        {Fact{Kind: Failed, Epoch: -1}, false},
		"reopened in epoch 0":     {Fact{Kind: Reopened}, false},
		"too many voids":          {Fact{Kind: Reopened, Epoch: 1, Voids: &Voids{Receipts: make([]Voided, MaxVoided+1)}}, false},
		"assigned to nobody":      {Fact{Kind: Assigned}, false},
		"custody without a round": {Fact{Kind: Assigned, Custody: &Custody{}}, false},
	} {
		c.Job = link("job")
		signed, err := SignFact(c.Fact, key)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := OpenFact(signed); c.valid && err != nil || !c.valid && !errors.Is(err, ErrReceipt) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
