package sftp

import (
	"bytes"
	"reflect"
	"slices"
	"testing"
)

// FuzzRequest only decodes, because a performed request could change any file.
func FuzzRequest(f *testing.F) {
	for _, p := range []packet{
		{typeInit},
		packet{typeOpen}.string("file").uint32(openWrite).uint32(hasMode).uint32(0o644),
		packet{typeRead}.string("0").uint64(1).uint32(2),
		packet{typeWrite}.string("0").uint64(1).string("data"),
		packet{typeSetstat}.string("file").uint32(hasSize | hasOwner | hasTimes).uint64(1).uint64(2).uint64(3),
		packet{typeExtended}.string(posixRename).string("from").string("to"),
	} {
		f.Add([]byte(p.appendFramed(nil, 7)))
	}
	buffer := make([]byte, maxPacket)
	f.Fuzz(func(t *testing.T, data []byte) {
		body, err := readPacket(bytes.NewReader(data), buffer)
		if err != nil {
			return
		}
		q, err := parseRequest(body)
		if err != nil {
			return
		}
		if size := len(q.extension) + len(q.name) + len(q.newName) + len(q.data); size > len(body) {
			t.Fatalf("a packet of %d bytes has fields of %d", len(body), size)
		}
		padded, err := parseRequest(slices.Concat(body, bytes.Repeat([]byte{0xff}, 8)))
		if err != nil || !reflect.DeepEqual(padded, q) {
			t.Fatalf("trailing bytes changed %+v to %+v: %v", q, padded, err)
		}
	})
}
