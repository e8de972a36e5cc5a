package advice

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// TestSubmitWithImage checks that a node without images gets no advice about labels.
func TestSubmitWithImage(t *testing.T) {
	m := &protocol.Manifest{Stages: []protocol.Stage{{Steps: []protocol.Program{{Kind: protocol.Exec}}}}}
	m.Require = protocol.Require{Cores: 8, Labels: []string{protocol.LabelImages}}
	needs := scheduler.NeedsOf(m, 0)
	nodes := []scheduler.Node{
		{ID: "without", Slots: 8, Has: protocol.Needs{Kinds: needs.Kinds, Cores: 8}},
		{ID: "small", Slots: 1, Has: protocol.Needs{Kinds: needs.Kinds, Cores: 1, Labels: needs.Labels}},
	}
	reasons := scheduler.Reasons(nodes, func(n *scheduler.Node) string { return n.Can(needs) })
	err := Submit(t.Context(), protocol.WithLacks(fmt.Errorf("%w: %s", api.ErrNoCapableNode, reasons), scheduler.Lacks(nodes, m)...))
	hinted, ok := errors.AsType[*cause.HintError](err)
	if !ok || !errors.Is(err, api.ErrNoCapableNode) {
		t.Fatalf("got %v", err)
	}
	text := err.Error() + "\n" + hinted.Hint
	if !strings.Contains(text, "it cannot run images") || !strings.Contains(text, "ask for less") || strings.Contains(text, "--label") {
		t.Errorf("got %q", text)
	}
}
