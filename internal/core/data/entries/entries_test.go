package entries

import (
	"fmt"
	"testing"

	"github.com/meshnode/meshnode/protocol"
)

func TestChanges(t *testing.T) {
	c := changeLog{}
	name := func(i int) protocol.EntryName {
		return protocol.EntryName{Space: protocol.SpaceValues, Key: fmt.Sprintf("%d/%d", i%2, i)}
	}
	for i := range 10 {
		c.add(name(i))
	}
	c.add(name(8))
	names, upTo, _, known := c.since(protocol.SpaceValues, "0/", 6)
	if !known || upTo != 11 || len(names) != 2 || names[0] != name(6) || names[1] != name(8) {
		t.Errorf("since 6: %v up to %d, known %v", names, upTo, known)
	}
	if _, _, _, known := c.since(protocol.SpaceValues, "", 12); known {
		t.Error("a mark that is to come is known")
	}
	for i := range 3 * maxChanges {
		c.add(name(i))
	}
	if _, _, _, known := c.since(protocol.SpaceValues, "", 5); known {
		t.Error("what it has forgotten is known")
	}
	if len(c.names) > 2*maxChanges {
		t.Errorf("it remembers %d changes", len(c.names))
	}
}
