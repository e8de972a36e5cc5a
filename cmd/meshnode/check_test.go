package main

import (
	"strings"
	"testing"

	"github.com/meshnode/meshnode/node"
)

// TestPrintCheckedFetchedFile checks that a file that was only missing is not reported as repaired.
func TestPrintCheckedFetchedFile(t *testing.T) {
	var out strings.Builder
	if err := printChecked(&out, node.Checked{Mended: []node.Lack{{For: "/data/a", Missing: 2}}}); err != nil {
		t.Fatal(err)
	}
	got := out.String()
	if !strings.Contains(got, "none damaged\nfetched missing blocks from other nodes: ") ||
		!strings.Contains(got, "(/data/a)") || strings.Contains(got, "repaired") {
		t.Errorf("check printed %q", got)
	}
}
