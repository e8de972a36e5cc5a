package joined

import (
	"slices"
	"testing"

	"github.com/meshnode/meshnode/protocol"
)

func FuzzDecodeList(f *testing.F) {
	c := protocol.NewCID(protocol.CodecRaw, []byte("leaf"))
	want := []Leaf{{c, 5000}, {c, 1}}
	valid := encodeList(newFile("", c, want))
	if root, leaves := decodeList(valid); root != c || !slices.Equal(leaves, want) {
		f.Fatalf("decoded %s and %v", root, leaves)
	}
	for end := range valid {
		if _, leaves := decodeList(valid[:end]); leaves != nil {
			f.Fatalf("the first %d bytes pass as a list", end)
		}
	}

	f.Add(valid)
	f.Fuzz(func(t *testing.T, text []byte) {
		root, leaves := decodeList(text)
		if _, again := decodeList(encodeList(newFile("", root, leaves))); !slices.Equal(again, leaves) {
			t.Errorf("%v became %v", leaves, again)
		}
	})
}
