package member

import (
	"strings"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

func TestWhoCanDecrypt(t *testing.T) {
	current := protocol.Needs{Cores: 1, Labels: protocol.CurrentLevel.Labels()}
	earlier := protocol.Needs{Cores: 1}
	for name, c := range map[string]struct {
		node    Node
		follows bool
		want    string
	}{
		"a recipient of secrets":   {Node{ID: "first", Has: earlier}, false, ""},
		"secrets stay":             {Node{ID: "later", Has: current}, false, "not encrypted to it"},
		"an earlier recipient":     {Node{ID: "first", Has: earlier, LacksKey: true}, true, ""},
		"a later node":             {Node{ID: "later", Has: current}, true, ""},
		"before it has the key":    {Node{ID: "later", Has: current, LacksKey: true}, true, "variables yet"},
		"an earlier release":       {Node{ID: "later", Has: earlier}, true, "update it"},
		"other reasons come first": {Node{ID: "later", LacksKey: true}, true, "slots"},
	} {
		got := c.node.Can(protocol.Needs{Cores: 1, Recipients: []peer.ID{"first"}, KeyFollows: c.follows})
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
