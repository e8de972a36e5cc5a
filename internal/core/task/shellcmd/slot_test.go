package shellcmd

import "testing"

func TestInvalidSlotOffsetsAreRefused(t *testing.T) {
	for _, at := range [][]int{{-1}, {0}, {99}, {5, 5}, {9, 5}} {
		if err := (&Command{Command: "echo {%} {%}", SlotAt: at}).Check(); err == nil {
			t.Errorf("the offsets %v were accepted", at)
		}
	}
}
