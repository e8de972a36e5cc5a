package catalog

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

func TestPageIsPartOfTheSortedList(t *testing.T) {
	var sorted []protocol.JobBrief
	for i := range 100 { // three at a time have the same start
		sorted = append(sorted, protocol.JobBrief{Job: protocol.CID([]byte{byte(i)}), Started: time.Unix(int64(1000-i/3), 0)})
	}
	var shuffled []protocol.JobBrief
	for _, i := range rand.New(rand.NewPCG(1, 2)).Perm(len(sorted)) {
		shuffled = append(shuffled, sorted[i])
	}

	for _, from := range []int{1, 14, 99, 100, math.MaxInt} {
		skipped := min(from, len(sorted))
		rest := sorted[skipped:]
		for _, limit := range []int{0, 1, 7, 200} {
			want := rest[:min(limit, len(rest))]
			for _, q := range []protocol.JobList{{Limit: limit, From: from}, {Limit: limit, From: 5, After: new(sorted[skipped-1].Cursor())}} {
				if got, more := PageOf(shuffled, &q); !slices.Equal(got, want) || more != len(rest)-len(want) {
					t.Errorf("%+v: got %d jobs and %d more, want the first %d of %d", q, len(got), more, len(want), len(rest))
				}
			}
		}
	}
}
