package flow_test

import (
	"slices"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/frontend/flow"
)

// TestArgumentsKeepTheirEncoding guards memoization keys, and nodes of earlier releases, which reject
// the fields that they do not know.
func TestArgumentsKeepTheirEncoding(t *testing.T) {
	in := api.StageSpec{Inputs: []string{"x"}}
	sorted, err := flow.SortLines(flow.Sorting{Name: "s", Source: in, Partitions: 2}, []string{"-u"})
	if err != nil {
		t.Fatal(err)
	}
	sides := [2]flow.Side{{Inputs: in.Inputs, Field: 1, Bytes: 1 << 30}, {Inputs: in.Inputs, Field: 2}}
	var got []string
	for _, s := range slices.Concat(
		sorted, flow.Head("h", in, 3), flow.Group("g", in, flow.Grouping{Order: []string{"-n"}}),
		flow.Join("j", []api.StageSpec{in, in}, "left", "", 1), flow.JoinLines(flow.Joining{Sides: sides, How: "inner"}),
	) {
		for _, p := range s.Steps {
			got = append(got, p.Func+" "+string(p.Args))
		}
	}
	for _, want := range []string{
		`keys {"options":["-u"],"bare":true}`,
		`keys {"options":["-t","\t","-k1,1","-n"],"partition":1,"bare":true}`,
		`pick {"max":400,"format":"pairs"}`,
		`splitters {"partitions":2,"format":"pairs"}`,
		`distinct {"format":"pairs"}`,
		`values {"raw":false,"bare":true}`,
		`head {"n":3}`,
		`group {"separator":null,"lossy":false}`,
		`join {"how":"left","absent":""}`,
		`join {"how":"inner","rows":true}`,
		`joinkeys {"field":1,"separator":""}`,
		`sketch-filter {"format":"pairs"}`,
	} {
		if !slices.Contains(got, want) {
			t.Errorf("no step is %s; the steps are %q", want, got)
		}
	}
}
