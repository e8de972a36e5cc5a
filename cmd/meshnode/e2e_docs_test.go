//go:build e2e

package main_test

import (
	"testing"

	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// TestDocExamples runs the code blocks of the README and the rest of the manual.
func TestDocExamples(t *testing.T) {
	t.Parallel()
	pages := docPages(t, "manual")
	delete(pages, quickstart)
	runDocExamples(t, pages, "--allow-exec")
}

// TestDocExamplesInSandbox runs the blocks of all pages on nodes that confine their commands. It
// runs alone: its workers unpack hundreds of megabytes at a low priority, and starve beside other tests.
func TestDocExamplesInSandbox(t *testing.T) {
	needs.Time(t, "it repeats every example")
	needsSandbox(t)
	runDocExamples(t, docPages(t, "manual"), "--sandbox")
}
