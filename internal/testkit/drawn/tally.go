package drawn

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/meshnode/meshnode/internal/testkit/drawn/play"
	"github.com/meshnode/meshnode/internal/testkit/drawn/story"
)

// parkedKinds are the kinds and the options of jobs whose parking the summary counts.
var parkedKinds = []story.Word{
	story.Script, story.Each, story.Call, story.Retry, story.Durable, story.Backoff, story.Nested, story.Array, story.Ranks,
	story.After, story.Env, story.Tries, story.Project, story.Priority, story.Preemptible, story.Cores, story.GPU, story.Wait,
}

// tally sums up the stories of one test. The zero value is empty, and it is safe for concurrent use.
type tally struct {
	mu           sync.Mutex
	stories      int
	ended, exact int                // see play.Report
	met          map[story.Pair]int // in how many stories
	parked       map[story.Word]int // the jobs of each of parkedKinds that were parked
}

func (t *tally) add(report play.Report) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.met == nil {
		t.met = map[story.Pair]int{}
		t.parked = map[story.Word]int{}
	}

	t.stories++
	t.ended += report.Ended
	t.exact += report.Exact
	for _, pair := range report.Met {
		t.met[pair]++
	}
	for _, words := range report.Parked {
		for _, kind := range parkedKinds {
			if slices.Contains(words, kind) {
				t.parked[kind]++
			}
		}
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
	if slices.Contains(d.Features(), story.Window) {
		b.WriteString("jobs that were parked:")
		for _, kind := range parkedKinds {
			fmt.Fprintf(&b, " %s=%d", kind, t.parked[kind])
		}
		b.WriteString("\n")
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
