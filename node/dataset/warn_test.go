package dataset

import (
	"runtime"
	"slices"
	"testing"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

func TestOtherPlatformsAreNamedOnce(t *testing.T) {
	defer warned.Clear()
	exec := []protocol.ProgramKind{protocol.Exec}
	ours, theirs := []string{"os=" + runtime.GOOS, "arch=" + runtime.GOARCH}, []string{"os=plan9", "arch=arm"}
	peers := []node.Peer{
		{ID: "a", Name: "same", State: node.Alive, Kinds: exec, Platform: ours},
		{ID: "b", Name: "other", State: node.Alive, Kinds: exec, Platform: theirs},
		{ID: "c", Name: "no commands", State: node.Alive, Platform: theirs},
		{ID: "d", Name: "dead", State: node.Dead, Kinds: exec, Platform: theirs},
	}
	if got := otherPlatforms(peers); !slices.Equal(got, []string{"other (plan9/arm)"}) {
		t.Errorf("the first warning names %q", got)
	}
	if got := otherPlatforms(peers); got != nil {
		t.Errorf("the second warning names %q", got)
	}
}
