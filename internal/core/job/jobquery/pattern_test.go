package jobquery

import (
	"context"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// endedJobs is a Source with a job of each name.
type endedJobs []string

func (names endedJobs) FindJobs(_ context.Context, query api.JobQuery) (list api.JobList, err error) {
	for _, name := range names {
		list.Jobs = append(list.Jobs, api.JobStatus{Name: name, State: protocol.StateFinal})
	}
	q, err := Parse(query)
	q.Apply(&list)
	return list, err
}

func TestPatternFind(t *testing.T) {
	jobs := endedJobs{"each gzip a/b", "sweep", "sweep-1", "sweep-2", "sweep-10", "[!x]"}
	for _, c := range []struct {
		pattern string
		limit   int
		want    string
		older   int
	}{
		{"sweep", 0, "sweep", 0},
		{"wee", 0, "", 0},
		{"sweep-?", 0, "sweep-1,sweep-2", 0},
		{"sweep-[!1]", 0, "sweep-2", 0},
		{"each *", 0, "each gzip a/b", 0},
		{"*a/b", 0, "each gzip a/b", 0},
		{`\[!x]`, 0, "[!x]", 0},
		{"sweep-*", 2, "sweep-1,sweep-2", 1},
	} {
		p, err := ParsePattern(c.pattern)
		if err != nil {
			t.Fatal(err)
		}
		list, err := p.Find(t.Context(), jobs, api.JobQuery{Limit: c.limit})
		var names []string
		for _, st := range list.Jobs {
			names = append(names, st.Name)
		}
		if got := strings.Join(names, ","); err != nil || got != c.want || list.Older != c.older {
			t.Errorf("%s: got %q and %d older, %v; want %q and %d", c.pattern, got, list.Older, err, c.want, c.older)
		}
	}
}

func TestBadPatterns(t *testing.T) {
	for _, text := range []string{"", "sweep-[", "a*[b", `a\`} {
		if _, err := ParsePattern(text); err == nil {
			t.Errorf("%q was accepted", text)
		}
	}
}
