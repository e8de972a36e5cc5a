package drawn

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/meshnode/meshnode/internal/testkit/drawn/play"
	"github.com/meshnode/meshnode/internal/testkit/drawn/story"
)

// tally sums up the stories of one test. The zero value is empty, and it is safe for concurrent use.
type tally struct {
	mu           sync.Mutex
	stories      int
	ended, exact int                // see play.Report
	met          map[story.Pair]int // in how many stories
}

func (t *tally) add(report play.Report) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.met == nil {
		t.met = map[story.Pair]int{}
	}

	t.stories++
	t.ended += report.Ended
	t.exact += report.Exact
	for _, pair := range report.Met {
		t.met[pair]++
	}
}

// summary says how many pairs have met, and how many results were compared.
func (t *tally) summary(d story.Driver) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	possible := d.Pairs()
	unmet := slices.DeleteFunc(slices.Clone(possible), func(pair story.Pair) bool { return t.met[pair] > 0 })
	met := len(possible) - len(unmet)

	var b strings.Builder
	fmt.Fprintf(&b, "in %d stories, %d of %d pairs have met (%d%%)\n", t.stories, met, len(possible), 100*met/len(possible))
	fmt.Fprintf(&b, "%d of %d jobs that ended had exactly the result of a local run\n", t.exact, t.ended)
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
