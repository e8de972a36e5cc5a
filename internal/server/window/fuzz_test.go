package window

import (
	"fmt"
	"slices"
	"testing"

	"github.com/meshnode/meshnode/protocol"
)

// FuzzDecode checks that an accepted request names distinct slots inside the window.
func FuzzDecode(f *testing.F) {
	for _, list := range []string{"0, 1", "1, 1", "-1", "8"} {
		f.Add(fmt.Sprintf(`{"cid": "%s", "offset": 1, "end": 9, "slots": [%s]}`, protocol.NewCID(protocol.CodecRaw, nil), list))
	}
	f.Fuzz(func(t *testing.T, line string) {
		q, err := decode([]byte(line))
		if err != nil {
			return
		}
		distinct := slices.Compact(slices.Sorted(slices.Values(q.Slots)))
		outside := slices.ContainsFunc(q.Slots, func(slot int) bool { return slot < 0 || slot >= slots })
		if len(distinct) != len(q.Slots) || outside || q.Offset < 0 || !q.CID.Defined() {
			t.Errorf("%s is accepted as %+v", line, q)
		}
	})
}
