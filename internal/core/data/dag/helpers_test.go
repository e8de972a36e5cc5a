package dag

import (
	"testing"

	"github.com/meshnode/meshnode/protocol"
)

func ok(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func equal[T comparable](t testing.TB, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("%s: got %v, want %v", what, got, want)
	}
}

func raw(data []byte) protocol.CID { return protocol.NewCID(protocol.CodecRaw, data) }
