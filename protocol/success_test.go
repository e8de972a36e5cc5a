package protocol

import "testing"

func TestContestWinner(t *testing.T) {
	choose := func(round int, output Fingerprint, among ...Fingerprint) Choice { return Choice{round, output, among} }
	for name, c := range map[string]struct {
		outputs []Fingerprint
		choices []Choice
		want    Fingerprint // 0 for a conflict
	}{
		"no choice":                     {[]Fingerprint{2, 3}, nil, 0},
		"a choice":                      {[]Fingerprint{2, 3}, []Choice{choose(1, 3, 2, 3)}, 3},
		"a success after the choice":    {[]Fingerprint{2, 3, 4}, []Choice{choose(1, 3, 2, 3)}, 0},
		"the chosen success is unknown": {[]Fingerprint{2}, []Choice{choose(1, 3, 2, 3)}, 0},
		"the sides choose differently":  {[]Fingerprint{2, 3}, []Choice{choose(1, 3, 2, 3), choose(1, 2, 2, 3)}, 0},
		"the sides choose alike":        {[]Fingerprint{2, 3, 4}, []Choice{choose(1, 3, 2, 3), choose(1, 3, 3, 4)}, 3},
		"a later round":                 {[]Fingerprint{2, 3}, []Choice{choose(1, 3, 2, 3), choose(2, 2, 2, 3), choose(1, 2, 2, 3)}, 2},
	} {
		var contest Contest
		for _, output := range c.outputs {
			contest.AddSuccess(Success{Node: "node", Root: NewCID(CodecRaw, []byte{byte(output)}), Output: output})
		}
		for _, choice := range c.choices {
			contest.AddChoice(choice)
		}

		st := JobState{State: StateFinal, Root: contest.Successes[0].Root}
		st.SetContest(contest)
		isWithheld := st.State == StateFailed && st.Cause == CauseConflict && !st.Root.Defined()
		if st.Output != c.want || isWithheld != (c.want == 0) {
			t.Errorf("%s: got %+v, want the output %d", name, st, c.want)
		}
	}
}
