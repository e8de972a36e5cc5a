package load

import (
	"reflect"
	"testing"

	"github.com/meshnode/meshnode/protocol"
)

// Earlier releases hash the capabilities after decoding them, and penalize the sender of a report
// whose hash differs. A report must therefore carry no field that they drop.
func TestReportsCarryOnlyReleasedCapabilities(t *testing.T) {
	released := protocol.Needs{Kinds: []protocol.ProgramKind{protocol.Wasm}, Cores: 2, Memory: 1 << 30, Labels: []string{"os=linux"}}
	has := released
	has.Name = "attic"
	if got := capabilitiesOf(Load{Has: has}); got.Partial || !reflect.DeepEqual(got.Has, released) {
		t.Errorf("a plain node reports %+v", got)
	}
	has.GPUs = []protocol.GPU{{ID: "0"}}
	if got := capabilitiesOf(Load{Has: has}); !got.Partial || !reflect.DeepEqual(got.Has, released) {
		t.Errorf("a node with a GPU reports %+v", got)
	}
}
