package each

import (
	"slices"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/protocol"
)

func TestSelection(t *testing.T) {
	exec := []protocol.ProgramKind{protocol.Exec}
	peers := []api.Peer{
		{ID: "1", Name: "laptop", Self: true, State: api.Alive, Kinds: []protocol.ProgramKind{protocol.Wasm}},
		{ID: "2", Name: "box", State: api.Alive, Kinds: exec, Labels: []string{"gpu"}},
		{ID: "3", Name: "box", State: api.Away},
		{ID: "4", Name: "a,b", State: api.Alive, Kinds: exec, Draining: true},
		{ID: "5", Name: "far", State: api.Alive, Kinds: exec, Region: "west"},
		{ID: "6", Name: "guest", State: api.Alive, Kinds: exec, NoWork: true},
		{ID: "7", Name: "closed", State: api.Away, NoWork: true},
		{ID: "8", Name: "lite", State: api.Alive, Kinds: []protocol.ProgramKind{protocol.Func}},
	}
	for _, c := range []struct{ names, labels, want string }{
		{"", "", "a,b is paused|box |box is offline|far is in the|laptop does not"},
		{"", "gpu", "box |box is offline"},
		{"box box", "", "box "},
		{render.ShortID("3"), "", "box is offline"},
		{"a,b", "", "a,b is paused"},
		{"laptop,box", "", "box |laptop does not"},
		{"guest,lite", "", "guest lacks the role work|lite is a lite node"},
		{"box,", "", `no node is named ""`},
		{"laptop", "gpu", "no selected node has"},
	} {
		var got []string
		if s, err := newSelection(peers, strings.Fields(c.names), strings.Fields(c.labels)); err != nil {
			got = []string{err.Error()}
		} else {
			for _, p := range s.nodes {
				got = append(got, p.Name+" "+s.problem(p))
			}
		}
		matches := func(text, prefix string) bool {
			return strings.HasPrefix(text, prefix) && (text == "box ") == (prefix == "box ")
		}
		if !slices.EqualFunc(got, strings.Split(c.want, "|"), matches) {
			t.Errorf("nodes %q with labels %q: got %q, want %q", c.names, c.labels, got, c.want)
		}
	}
}
