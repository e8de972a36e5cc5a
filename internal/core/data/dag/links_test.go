package dag

import (
	"bytes"
	"testing"

	"github.com/meshnode/meshnode/internal/core/data/dag/dagtest"
	"github.com/meshnode/meshnode/protocol"
)

func TestLinks(t *testing.T) {
	a, b := raw([]byte("a")), raw([]byte("b"))
	doc := protocol.Encode(map[string]any{"x": []any{a, 1, "text", nil, true, 1.5, []byte{1}}, "y": map[string]protocol.CID{"z": b}})
	links, err := Links(protocol.NewCID(protocol.CodecDagCBOR, doc), doc)
	ok(t, err)
	equal(t, "links", len(links), 2)
	equal(t, "first", links[0], a)
	equal(t, "second", links[1], b)
	links, err = Links(raw(doc), doc)
	ok(t, err)
	equal(t, "links of raw bytes", len(links), 0)

	deep := append(bytes.Repeat([]byte{0x81}, MaxNesting+1), 0)
	for name, data := range map[string][]byte{
		"empty":               {},
		"two documents":       {0, 0},
		"cut":                 doc[:len(doc)-1],
		"a list of 2^40":      {0x9b, 0, 0, 1, 0, 0, 0, 0, 0},
		"a text of 2^62":      {0x7b, 0x40, 0, 0, 0, 0, 0, 0, 0},
		"an indefinite list":  {0x9f, 0, 0xff},
		"a link to nothing":   {0xd8, 0x2a, 0x41, 0},
		"a link to text":      {0xd8, 0x2a, 0x61, 'x'},
		"a CIDv0":             append([]byte{0xd8, 0x2a, 0x58, 35, 0, 0x12, 0x20}, make([]byte, 32)...),
		"deeper than allowed": deep,
	} {
		if _, err := Links(protocol.NewCID(protocol.CodecDagCBOR, data), data); err == nil {
			t.Errorf("%s: taken", name)
		}
	}
	if _, err := Links("", nil); err == nil {
		t.Error("nothing has links")
	}
}

func TestWalkVisitsParentsFirstAndEachOnce(t *testing.T) {
	m := dagtest.NewMemory()
	l, _, err := PutDoc(t.Context(), m, "leaf")
	ok(t, err)
	mid, _, err := PutDoc(t.Context(), m, []protocol.CID{l, l})
	ok(t, err)
	root, _, err := PutDoc(t.Context(), m, []protocol.CID{mid, l, mid})
	ok(t, err)
	var got []protocol.CID
	ok(t, Walk(t.Context(), m, root, func(c protocol.CID, _ []byte) error {
		got = append(got, c)
		return nil
	}))
	equal(t, "blocks", len(got), 3)
	equal(t, "first", got[0], root)
	var doc []protocol.CID
	ok(t, GetDoc(t.Context(), m, mid, &doc))
	equal(t, "links read back", len(doc), 2)
	if err := GetDoc(t.Context(), m, raw([]byte("leaf")), &doc); err == nil {
		t.Error("raw bytes were accepted as a document")
	}
}
