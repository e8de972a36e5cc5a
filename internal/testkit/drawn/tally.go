package drawn

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/meshnode/meshnode/internal/testkit/drawn/play"
	"github.com/meshnode/meshnode/internal/testkit/drawn/story"
)

// maxSeedsShown bounds the seeds that a summary lists for a known failure.
const maxSeedsShown = 5

// tally sums up the stories of one test. The zero value is empty, and it is safe for concurrent use.
type tally struct {
	mu           sync.Mutex
	stories      int
	ended, exact int                 // see play.Report
	met          map[story.Pair]int  // in how many stories
	seeds        map[string][]uint64 // by the name of a known failure that they have shown
}

func (t *tally) add(seed uint64, report play.Report, known []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.met == nil {
		t.met = map[story.Pair]int{}
		t.seeds = map[string][]uint64{}
	}

	t.stories++
	t.ended += report.Ended
	t.exact += report.Exact
	for _, pair := range report.Met {
		t.met[pair]++
	}
	for _, name := range known {
		if !slices.Contains(t.seeds[name], seed) {
			t.seeds[name] = append(t.seeds[name], seed)
		}
	}
}

// summary says how many pairs have met, and which seeds have shown each known failure.
func (t *tally) summary(d story.Driver) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	possible := d.Pairs()
	unmet := slices.DeleteFunc(slices.Clone(possible), func(pair story.Pair) bool { return t.met[pair] > 0 })
	met := len(possible) - len(unmet)

	var b strings.Builder
	fmt.Fprintf(&b, "in %d stories, %d of %d pairs have met (%d%%)\n", t.stories, met, len(possible), 100*met/len(possible))
	fmt.Fprintf(&b, "%d of %d jobs that ended had exactly the result of a local run\n", t.exact, t.ended)
	for _, name := range slices.Sorted(maps.Keys(t.seeds)) {
		seeds := slices.Sorted(slices.Values(t.seeds[name]))
		fmt.Fprintf(&b, "known failure %s: %d seeds, first %v\n", name, len(seeds), seeds[:min(len(seeds), maxSeedsShown)])
	}
	return b.String()
}

// pairs lists every possible pair with the number of stories in which it has met, the rarest first.
func (t *tally) pairs(d story.Driver) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	possible := d.Pairs()
	slices.SortStableFunc(possible, func(a, b story.Pair) int { return t.met[a] - t.met[b] })

	var b strings.Builder
	for _, pair := range possible {
		fmt.Fprintf(&b, "%d\t%s\t%s\n", t.met[pair], pair[0], pair[1])
	}
	return b.String()
}
