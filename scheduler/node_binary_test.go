package scheduler

import (
	"strings"
	"testing"

	"github.com/meshnode/meshnode/protocol"
)

// TestBinaryNeedsItsPlatform includes a merge stage, to which the job's requirements do not apply.
func TestBinaryNeedsItsPlatform(t *testing.T) {
	p := protocol.Program{Kind: protocol.Binary, Platform: "linux/arm64"}
	m := &protocol.Manifest{Stages: []protocol.Stage{{Steps: []protocol.Program{p}}, {Kind: protocol.MergeStage, Combine: &p}}}
	exec := []protocol.ProgramKind{protocol.Exec}
	for _, c := range []struct {
		has  protocol.Needs
		want string
	}{
		{protocol.Needs{Kinds: exec, Labels: []string{"os=linux", "arch=arm64"}}, ""},
		{protocol.Needs{Kinds: exec, Labels: []string{"os=linux", "arch=amd64"}}, "another platform"},
		{protocol.Needs{Kinds: exec, Labels: []string{"os=darwin", "arch=arm64"}}, "another platform"},
		{protocol.Needs{Labels: []string{"os=linux", "arch=arm64"}}, "--allow-exec"},
	} {
		for stage := range m.Stages {
			n := Node{Has: c.has}
			if why := n.Can(NeedsOf(m, stage)); !strings.Contains(why, c.want) || c.want == "" && why != "" {
				t.Errorf("stage %d on %v: got %q, want %q", stage, c.has, why, c.want)
			}
		}
	}
}
