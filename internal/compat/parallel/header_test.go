package parallel

import "testing"

func TestColumnNamesIgnorePadding(t *testing.T) {
	for _, c := range []struct {
		names      []string
		text, want string
	}{
		{[]string{"\ufeffa", "b\r"}, "{a} {b.}", "{1} {2.}"},
		{[]string{"a", " b"}, "{b} { b}", "{2} {2}"},
		{[]string{"a ", "a"}, "{a}", "{2}"},
		{[]string{"a", " 1", "\r"}, "{1} {} {.}", "{1} {} {.}"},
	} {
		if got, err := numberColumns(c.text, c.names); err != nil || got != c.want {
			t.Errorf("numberColumns(%q, %q) = %q, %v; want %q", c.text, c.names, got, err, c.want)
		}
	}
}
