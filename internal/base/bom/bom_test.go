package bom

import (
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

func TestDecode(t *testing.T) {
	for content, want := range map[string]string{
		"":                      "",
		"a":                     "a",
		"caf\xe9\r\n":           "caf\xe9\r\n",
		"\ufeff":                "",
		"\ufeffcaf\xe9":         "caf\xe9",
		"a\ufeff":               "a\ufeff",
		"\xff\xfe\xe9\x00":      "é",
		"\xfe\xff\x00\xe9":      "é",
		"\xff\xfea\x00b":        "a\ufffd",
		"\xff\xfea\x00\x3d\xd8": "a\ufffd",
	} {
		if got := Decode([]byte(content)); got != want {
			t.Errorf("%q: got %q, want %q", content, got, want)
		}
		got, err := io.ReadAll(NewReader(iotest.OneByteReader(strings.NewReader(content))))
		if err != nil || string(got) != want {
			t.Errorf("%q as a stream: got %q and %v, want %q", content, got, err, want)
		}
	}
}
