package shellcmd

import (
	"testing"

	"github.com/meshnode/meshnode/protocol"
)

func TestBlameNamesNode(t *testing.T) {
	all, firstOnly := protocol.Ranks{Nodes: 2}, protocol.Ranks{Nodes: 2, FirstOnly: true}
	for _, c := range []struct {
		blame Blame
		ranks protocol.Ranks
		want  bool
	}{
		{BlameRank, firstOnly, true},
		{BlameScript, all, false},
		{BlameUnknown, all, true},
		{BlameUnknown, firstOnly, false},
		{BlameUnknown, protocol.Ranks{Nodes: 1}, false},
		{BlameUnknown, protocol.Ranks{}, false},
	} {
		if got := c.blame.NamesNode(c.ranks); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
