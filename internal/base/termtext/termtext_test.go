package termtext

import "testing"

func TestPlainAndLastLine(t *testing.T) {
	for _, c := range []struct{ output, plain, last string }{
		{"", "", ""},
		{"\n\r\n", "\n\n", ""},
		{"one\r\n  two\r\n \n", "one\n  two\n\n", "two"},
		{"10%\r20%\r", "20%", "20%"},
		{"\x1b[31mred\n\x1b[0m\n", "red\n\n", "red"},
		{"\x1b]0;title\aa\tb\x00\u202e", "a\tb", "a b"},
		{"\x1b]0;never ended\nnext", "\nnext", "next"},
		{"<b>\xff", "<b>?", "<b>?"},
	} {
		if got := Plain(c.output); got != c.plain {
			t.Errorf("Plain(%q) = %q, want %q", c.output, got, c.plain)
		}
		if got := LastLine(c.output); got != c.last {
			t.Errorf("LastLine(%q) = %q, want %q", c.output, got, c.last)
		}
	}
}
