package main

import (
	"testing"

	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/node"
)

// TestRepeatedCommandIsNotAmbiguous checks that a repeated command is not called ambiguous, since
// its reports always differ in their timings.
func TestRepeatedCommandIsNotAmbiguous(t *testing.T) {
	for want, commands := range map[string]bool{"repeated": true, "ambiguous": false} {
		st := node.JobStatus{Ambiguous: true, Commands: commands}
		rows := policyFacts(st, render.Describe(st, nil), nil)
		if len(rows) != 1 || rows[0][0] != want {
			t.Errorf("got %q, want %s", rows, want)
		}
	}
}
