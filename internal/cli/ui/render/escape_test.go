package render

import (
	"bytes"
	"encoding/json"
	"testing"
)

func TestEscapedJSONKeepsItsMeaning(t *testing.T) {
	var shown bytes.Buffer
	if err := JSON(&TerminalWriter{&shown}, "a\u202e\u009b\x1b"); err != nil {
		t.Fatal(err)
	}
	var back string
	if err := json.Unmarshal(shown.Bytes(), &back); err != nil || back != "a\u202e\u009b\x1b" {
		t.Errorf("JSON that was escaped reads %q, %v", back, err)
	}
}

func TestLastDrawn(t *testing.T) {
	if got := LastDrawn("a\r\n\n\r1%\r2%\r  \r\n b\n"); got != "a\n\n2%\n b\n" {
		t.Errorf("got %q", got)
	}
}
