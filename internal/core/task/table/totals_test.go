package table

import (
	"strings"
	"testing"
)

func TestTotals(t *testing.T) {
	for text, want := range map[string]bool{
		"a;0.1\nb;0.2\nTotal;0.3":             true,
		"1;a;1,5\n2;b;1.000\n;SUM:;1.001,5":   true,
		"a;1,200\nb;n/a\nc;5\nTotals;1,205\n": true,
		"BP;190\nShell;280\nTotal;200":        false,
		"BP;200\nTotal;200":                   false,
		"a;0\nb;0\nTotal;0":                   false,
		"a;1\nb;2\nTotal;3\nc;4":              false,
		"a;1\nb;2\nc;3":                       false,
	} {
		var totals Totals
		for line := range strings.Lines(text) {
			totals.Add(strings.Split(line, ";"))
		}
		if got := totals.Row() != nil; got != want {
			t.Errorf("%q: got %v, want %v", text, got, want)
		}
		if want && !MayEndWithTotals([]byte(text+"\r\n;;\r\n")) {
			t.Errorf("%q: its end shows no totals", text)
		}
	}
}
