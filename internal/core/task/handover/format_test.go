package handover

import (
	"encoding/hex"
	"reflect"
	"testing"

	"github.com/meshnode/meshnode/protocol"
)

// format1 is a state as a release has written it. It must never change.
const format1 = "a3010102020381b101d82a58250001551220e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855" +
	"028200030365747261696e0ba5026003000400050006000c040d050e8161300ff5140615a30107020803436c6f6716a30109" +
	"020a03436f7574181e0b181fd82a58250001551220e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b78" +
	"52b855182046736f2066617218280c1829a9010d020e03d82a58250001551220e3b0c44298fc1c149afbf4c8996fb92427ae" +
	"41e4649b934ca495991b7852b855040f0510061107120845646f75627409476f6d6974746564182aae011302140315041605" +
	"1706442f64697207442f6f776e08462f67726f75700918180a18190b81456576656e740c44706172740df50e46756e726561" +
	"64"

func TestFormat1(t *testing.T) {
	block, err := protocol.ParseCID("bafkreihdwdcefgh4dqkjv67uzcmw7ojee6xedzdetojuzjevtenxquvyku")
	if err != nil {
		t.Fatal(err)
	}
	want := &State{Format: 1, Boot: 2, Scripts: []*Script{{
		Job: block, Task: protocol.Key{Index: 3}, Name: "train",
		Since: 4, Memory: 5, GPUs: []string{"0"}, Yielded: true,
		Run: 6, LiveLog: Tail{7, 8, []byte("log")}, LiveOutput: Tail{9, 10, []byte("out")},
		Attempt: 11, Report: block, Log: []byte("so far"), JobSlot: 12,
		Checkpoint: Checkpoint{13, 14, block, 15, 16, 17, 18, []byte("doubt"), []byte("omitted")},
		Child: Child{
			19, 20, 21, 22, 23, []byte("/dir"), []byte("/own"), []byte("/group"), 24, 25,
			[][]byte{[]byte("event")}, []byte("part"), true, []byte("unread"),
		},
	}}}

	encoded, _ := hex.DecodeString(format1)
	if got, err := Decode(encoded); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v; today that state is %x", got, err, protocol.Encode(want))
	}
	if _, err := Decode(protocol.Encode(State{Format: Format + 1})); err == nil {
		t.Error("a later format is accepted")
	}
}

// format2 has the fields that its format adds. It must never change.
const format2 = "a5010202030504" + "06a301050242" + "2f700381432d2d78" + "0763776879"

func TestFormat2(t *testing.T) {
	previous := &Previous{Program: 5, Path: []byte("/p"), Settings: [][]byte{[]byte("--x")}}
	want := &State{Format: 2, Boot: 3, Until: 4, Previous: previous, Failure: "why"}

	encoded, _ := hex.DecodeString(format2)
	if got, err := Decode(encoded); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v; today that state is %x", got, err, protocol.Encode(want))
	}
}
