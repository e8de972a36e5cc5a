package protocol

import (
	"slices"
	"strings"
	"testing"
)

func TestLeftOutIsBounded(t *testing.T) {
	many := slices.Repeat([]string{"a"}, MaxOmittedNames+3)
	for name, c := range map[string]struct {
		left LeftOut
		more int
	}{
		"many names":  {LeftOut{}.With(OmitIgnored, many), 3},
		"a long name": {LeftOut{}.With(OmitIgnored, []string{"a", strings.Repeat("a", MaxName+1)}), 1},
		"not text":    {LeftOut{}.With("a later kind", []string{"\xff"}), 1},
		"many groups": {make(LeftOut, MaxOmissions+1), 0},
	} {
		fits := c.left.Truncated()
		if c.left.check() == nil || fits.check() != nil || fits[0].More != c.more {
			t.Errorf("%s: got %v, and %v for %v", name, c.left.check(), fits.check(), fits)
		}
	}
}
