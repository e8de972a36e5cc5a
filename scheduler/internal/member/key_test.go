package member

import (
	"strings"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

func TestWhoCanDecrypt(t *testing.T) {
	has := protocol.Needs{Cores: 1}
	for name, c := range map[string]struct {
		node    Node
		follows bool
		want    string
	}{
		"a recipient of secrets":   {Node{ID: "first", Has: has}, false, ""},
		"secrets stay":             {Node{ID: "later", Has: has}, false, "not encrypted to it"},
		"a first recipient":        {Node{ID: "first", Has: has, LacksKey: true}, true, ""},
		"a later node":             {Node{ID: "later", Has: has}, true, ""},
		"before it has the key":    {Node{ID: "later", Has: has, LacksKey: true}, true, "variables yet"},
		"other reasons come first": {Node{ID: "later", LacksKey: true}, true, "slots"},
	} {
		got := c.node.Can(protocol.Needs{Cores: 1, Recipients: []peer.ID{"first"}, KeyFollows: c.follows})
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
