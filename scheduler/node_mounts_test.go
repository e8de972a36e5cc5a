package scheduler

import (
	"strings"
	"testing"

	"github.com/meshnode/meshnode/protocol"
)

func TestNodesThatCanServeMounts(t *testing.T) {
	able := protocol.Needs{Labels: []string{protocol.LabelMounts}}
	for _, c := range []struct {
		node     Node
		writable bool
		why      string
	}{
		{Node{Has: able}, true, ""},
		{Node{}, false, "/dev/fuse"},
		{Node{Has: able, Guest: true}, false, "another region"},
		{Node{Has: able, NoSubmit: true}, false, ""},
		{Node{Has: able, NoSubmit: true}, true, "the role submit"},
	} {
		need := protocol.Require{Mounts: []protocol.Mount{{Path: "/a", Target: "/b", Writable: c.writable}}}
		got := c.node.Can(need.WithMountLabel().Needs())
		if !strings.Contains(got, c.why) || (got == "") != (c.why == "") {
			t.Errorf("%+v, writable = %t: got %q, want %q", c.node, c.writable, got, c.why)
		}
	}
}
