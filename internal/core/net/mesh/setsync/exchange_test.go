package setsync

import (
	"bufio"
	"bytes"
	"reflect"
	"strconv"
	"testing"

	"github.com/meshnode/meshnode/protocol"
)

func TestMessageOfSeveralFrames(t *testing.T) {
	for _, sums := range []int{1, MaxPage, MaxPage + 1, 3 * MaxPage} {
		sent := message{Records: []protocol.Signed{{Body: []byte("body"), Sig: []byte("sig")}}}
		for i := range sums {
			sent.Have = append(sent.Have, []byte(strconv.Itoa(i)))
		}
		var wire, released bytes.Buffer
		if err := write(&wire, sent); err != nil {
			t.Fatal(err)
		}
		if err := protocol.WriteFrame(&released, protocol.Encode(sent)); err != nil {
			t.Fatal(err)
		}
		if sums <= MaxPage && !bytes.Equal(wire.Bytes(), released.Bytes()) {
			t.Errorf("earlier releases cannot read a message of %d hashes", sums)
		}
		if got, err := read(bufio.NewReader(&wire)); err != nil || !reflect.DeepEqual(got, sent) {
			t.Errorf("%d of %d hashes arrived: %v", len(got.Have), sums, err)
		}
	}
}
