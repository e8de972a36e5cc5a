package render

import (
	"bytes"
	"encoding/json"
	"testing"
)

func TestEscape(t *testing.T) {
	for in, want := range map[string]string{
		"plain\ttext\r\nÄ 日本 👩‍💻\n": "plain\ttext\nÄ 日本 👩‍💻\n",
		"\x1b[31mred\a\r":           `\u001b[31mred\u0007\u000d`,
		"a\u202eb\u2066c\u200fd":    `a\u202eb\u2066c\u200fd`,
		"\u009b2J\x7f\xfe":          `\u009b2J\u007f\xfe`,
	} {
		if got := Escape(in); got != want {
			t.Errorf("%q is shown as %q, want %q", in, got, want)
		}
	}
	if got := Printable("a\nb\tc"); got != `a\nb\tc` {
		t.Errorf("in a line: %q", got)
	}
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
