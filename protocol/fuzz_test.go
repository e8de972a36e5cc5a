package protocol

import "testing"

// fuzzDecoder checks that decode accepts the seed, and that whatever it accepts survives a round trip.
func fuzzDecoder[T any](f *testing.F, seed T, decode func([]byte) (*T, error)) {
	if _, err := decode(Encode(&seed)); err != nil {
		f.Fatal(err)
	}
	f.Add(Encode(&seed))
	f.Fuzz(func(t *testing.T, b []byte) {
		v, err := decode(b)
		if err != nil {
			return
		}
		survives(t, v, v, func(b []byte) (any, error) { return decode(b) })
	})
}

func FuzzReadEntry(f *testing.F) {
	_, author := testKey(f, 1)
	fuzzDecoder(f, testEntry(author), func(b []byte) (*Entry, error) { return ReadEntry(Signed{Body: b}) })
}

func FuzzOpenMemo(f *testing.F) {
	block := []byte("result")
	fuzzDecoder(f, Memo{Result: NewCID(CodecRaw, block), Size: int64(len(block)), Block: block}, OpenMemo)
}

func FuzzDecodeEngage(f *testing.F) {
	fuzzDecoder(f, Engage{Session: 1, Program: Program{Kind: Exec, Command: "cat"}, Memory: 1 << 20}, DecodeEngage)
}

func FuzzDecodeDisengaged(f *testing.F) {
	fuzzDecoder(f, Disengaged{Text: "exit status 1", Refused: true}, DecodeDisengaged)
}
