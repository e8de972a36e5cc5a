//go:build e2e

package main_test

import (
	"testing"

	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// examplePages returns the pages whose code blocks run: the README, the manual, and the page of the
// reference that has a worked example.
func examplePages(t *testing.T, root string) map[string]string {
	const worked = "docs/reference/inputs-and-results.md"
	pages := docPagesOf(t, root, "manual")
	pages[worked] = docPagesOf(t, root, "reference")[worked]
	return pages
}

// TestDocExamples runs the code blocks of all pages but the quickstart.
func TestDocExamples(t *testing.T) {
	t.Parallel()
	pages := examplePages(t, repoRoot)
	delete(pages, quickstart)
	runDocExamples(t, repoRoot, pages, "--allow-exec")
}

// TestDocExamplesInSandbox runs the blocks of all pages on nodes that confine their commands. It
// runs alone: its workers unpack hundreds of megabytes at a low priority, and starve beside other tests.
func TestDocExamplesInSandbox(t *testing.T) {
	needs.Time(t, "it repeats every example")
	needsSandbox(t)
	runDocExamples(t, repoRoot, examplePages(t, repoRoot), "--sandbox")
}
