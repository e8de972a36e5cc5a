package image

import (
	"strings"
	"testing"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

func TestRewordKnowsTheSchedulersReason(t *testing.T) {
	reason := (&scheduler.Node{Slots: 1, Has: protocol.Needs{Cores: 1}}).Can(protocol.Needs{Labels: []string{protocol.LabelImages}})
	if got := Reword(reason); !strings.HasPrefix(got, "it cannot run images") {
		t.Errorf("%q becomes %q", reason, got)
	}
}
