package submit

import (
	"strings"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/frontend/flow"
	"github.com/meshnode/meshnode/protocol"
)

func TestWarnParquet(t *testing.T) {
	sort := func(input string) []api.StageSpec {
		stages, err := flow.SortLines(flow.Sorting{Name: "sort", Source: api.StageSpec{Inputs: []string{input}}, Partitions: 2}, nil)
		if err != nil {
			t.Fatal(err)
		}
		return stages
	}
	own := []api.StageSpec{{Inputs: []string{"a.parquet"}, Steps: []api.ProgramSpec{{Kind: protocol.Exec, Command: "./convert"}}}}
	for _, c := range []struct {
		stages    []api.StageSpec
		out, want string
	}{
		{sort("a.txt"), "b.txt", ""},
		{sort("a.txt"), "b.parquet", "b.parquet will hold text"},
		{sort("a.parquet"), "", "a.parquet is read as lines"},
		{own, "b.parquet", ""},
	} {
		var stderr strings.Builder
		warnParquet(&api.JobSpec{Stages: c.stages}, c.out, &stderr)
		if got := stderr.String(); !strings.Contains(got, c.want) || strings.Count(got, "\n") != min(1, len(c.want)) {
			t.Errorf("got the warnings %q, want %q", got, c.want)
		}
	}
}
