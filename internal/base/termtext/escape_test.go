package termtext

import "testing"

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
}
