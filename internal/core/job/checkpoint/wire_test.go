package checkpoint

import (
	"testing"

	"github.com/meshnode/meshnode/protocol"
)

// A witness of an earlier release that has no checkpoint sends only the fields of protocol.Answerer.
func TestFindResponseKeepsCommonFields(t *testing.T) {
	sent := protocol.PlainAnswer{Boot: 7, Full: true}
	var got findResponse
	if err := protocol.Decode(protocol.Encode(sent), &got); err != nil || got.Boot != 7 || !got.Full {
		t.Errorf("got %+v: %v", got, err)
	}
}
