package image

import (
	"strings"
	"testing"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// The label is automatic, so a reason must not advise --label.
func TestSchedulerNamesImagesInItsReason(t *testing.T) {
	reason := (&scheduler.Node{Slots: 1, Has: protocol.Needs{Cores: 1}}).Can(protocol.Needs{Labels: []string{protocol.LabelImages}})
	if !strings.HasPrefix(reason, "it cannot run images") {
		t.Errorf("the reason is %q", reason)
	}
}

func TestSchedulerAdvisesNoUpdateOfACurrentNode(t *testing.T) {
	node := &scheduler.Node{Slots: 1, Has: protocol.Needs{Cores: 1, Labels: []string{protocol.CurrentLevel.Label()}}}
	reason := node.Can(protocol.Needs{Labels: []string{protocol.LabelImages}})
	if !strings.Contains(reason, "user namespaces") || !strings.Contains(reason, "meshnode doctor") || strings.Contains(reason, "update") {
		t.Errorf("the reason is %q", reason)
	}
}
