//go:build e2e

package main_test

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	demoEnding = regexp.MustCompile("(?s)```text\n(Killed .*?)```")
	// varyingText matches what differs between runs of the demo: numbers with their units, and plurals.
	varyingText = regexp.MustCompile(`[\d.]+(?:[mµ]?s|m\d+s)?|s?(?: were| was)?\b`)
)

// TestDemoEndsAsShown checks that the README shows the demo's last lines, apart from their numbers.
func TestDemoEndsAsShown(t *testing.T) {
	m := newMachine(t)
	shown := demoEnding.FindStringSubmatch(docPages(t)["README.md"])
	if shown == nil {
		t.Fatal("the README does not show the demo's last lines")
	}
	ctx, cancel := context.WithTimeout(t.Context(), longest)
	defer cancel()
	out, err := exec.CommandContext(ctx, m.bin, "demo", "--nodes", "20").CombinedOutput()
	if err != nil {
		t.Fatalf("the demo failed: %v\n%s", err, out)
	}
	words := func(text string) string {
		return strings.Join(strings.Fields(varyingText.ReplaceAllString(text, "")), " ")
	}
	// On a busy machine, the demo prints further lines of progress between these.
	for line := range strings.Lines(shown[1]) {
		if !strings.Contains(words(string(out)), words(line)) {
			t.Errorf("the README shows\n%sbut the demo printed\n%s", line, out)
		}
	}
}

// TestDouble runs the README's Go program twice in one directory.
func TestDouble(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	program := filepath.Join(dir, "double")
	build := exec.CommandContext(t.Context(), "go", "build", "-o", program, "../../examples/double")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("building the program: %v\n%s", err, out)
	}
	for range 2 {
		cmd := exec.CommandContext(t.Context(), program)
		cmd.Dir = dir
		cmd.Env = append(os.Environ(), "TOKEN=")
		if out, err := cmd.CombinedOutput(); err != nil || string(out) != "42 <nil>\n" {
			t.Fatalf("the program printed %q: %v", out, err)
		}
	}
}
