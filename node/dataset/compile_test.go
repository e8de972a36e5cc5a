package dataset

import (
	"encoding/json"
	"fmt"
	"reflect"
	"testing"
)

// TestFingerprintAndHeaderAreTheSameInEveryBuild uses a type and a character that Go 1.26 and Go 1.27 print differently.
func TestFingerprintAndHeaderAreTheSameInEveryBuild(t *testing.T) {
	const wantFingerprint, wantHeader = "663b634f32e9bbef", "dataset.Pair[string,encoding/json.RawMessage]"
	o := &op{name: "Map", label: "\U0001FAE9", elem: reflect.TypeFor[Pair[string, json.RawMessage]]()}
	if got := fmt.Sprintf("%x", fingerprint([]*stage{{target: o}})); got != wantFingerprint {
		t.Errorf("the fingerprint is %s, want %s", got, wantFingerprint)
	}
	if got := string(headerOf(o).Value); got != wantHeader {
		t.Errorf("the header is %s, want %s", got, wantHeader)
	}
}
