package task

import (
	"slices"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/protocol"
)

func TestFingerprintOfItemsIgnoresOnlyTheStampsOfFiles(t *testing.T) {
	sum := func(output string, writeSize int) protocol.Fingerprint {
		f := newFingerprinter(&protocol.Manifest{Items: 1})
		for piece := range slices.Chunk([]byte(output), writeSize) {
			_, _ = f.Write(piece)
		}
		return f.Sum()
	}
	output := `{"file":"a","offset":0,"data":"` + strings.Repeat("A", 1000) + `YQ==","modified_ns":1700,"executable":false}
{"lost":"/b","left":["/b",12,1800]}
{"item":0,"value":{"file":"c","modified_ns":1900}}
{"item":1,"value":[1,2,2000]}
{"item":2,"value":"unfinished`

	for _, c := range []struct {
		old, new string
		counts   bool
	}{
		{"1700", "1700000000000000001", false},
		{"1700", "-5", false},
		{"12,1800", "345,1", false},
		{`"a"`, `"z"`, true},
		{`"AA`, `"BA`, true},
		{"YQ==", "Yg==", true},
		{"false", "true", true},
		{"/b", "/z", true},
		{"1900", "1901", true},
		{"2000", "2001", true},
		{"unfinished", "other", true},
	} {
		changed := strings.ReplaceAll(output, c.old, c.new)
		for _, writeSize := range []int{1, 7, 200, len(changed)} {
			if differs := sum(changed, writeSize) != sum(output, len(output)); differs != c.counts {
				t.Errorf("with %s for %s, in writes of %d bytes, the fingerprint differs: %t", c.new, c.old, writeSize, differs)
			}
		}
	}
}
