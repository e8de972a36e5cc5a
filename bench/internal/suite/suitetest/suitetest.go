// Package suitetest runs a suite in a test. It keeps no state.
package suitetest

import (
	"bytes"
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/bench/internal/cluster"
	"github.com/meshnode/meshnode/bench/internal/suite"
)

// Usage checks that the flags end the suite with the given status, and with a message that contains want.
func Usage(t *testing.T, s *suite.Suite, flags string, status int, want string) {
	t.Helper()
	var output bytes.Buffer
	got := s.Run(t.Context(), strings.Fields(flags), &output, &output)
	if got != status || !strings.Contains(output.String(), want) {
		t.Errorf("%s: status %d, want %d and %q in:\n%s", flags, got, status, want, &output)
	}
}

// JSON runs the suite, which must succeed, and returns the output of --json.
func JSON[T any](t *testing.T, s *suite.Suite, flags string) (document T) {
	t.Helper()
	var stdout, stderr bytes.Buffer
	status := s.Run(t.Context(), strings.Fields("--json --warmup 0 --repeats 1 "+flags), &stdout, &stderr)
	t.Log(&stderr)
	if err := json.Unmarshal(stdout.Bytes(), &document); err != nil || status != 0 {
		t.Fatalf("%s: status %d, %v:\n%s", flags, status, err, &stdout)
	}
	return document
}

// Bin returns a --bin flag with $MESHNODE_BIN, or else with a binary that it builds.
func Bin(t *testing.T) string {
	bin := os.Getenv("MESHNODE_BIN")
	if bin == "" {
		var err error
		if bin, err = cluster.Build(t.Context(), t.TempDir()); err != nil {
			t.Fatal(err)
		}
	}
	return " --bin=" + bin
}
