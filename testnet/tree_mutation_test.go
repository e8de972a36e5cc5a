//go:build e2e

package testnet_test

import (
	"encoding/json"
	"os"
	osexec "os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// treeMutations each remove one rule of the shared tree from the source.
var treeMutations = []struct{ rule, file, old, new string }{
	{"absence needs evidence", "internal/core/data/entries/replica.go",
		"if !s.namespace || r.coverage.has(s.bucket) {", "if true {"},
	{"a small region holds all names", "internal/core/data/entries/plan.go",
		"return len(m.live) <= SmallRegion", "return false"},
	{"a tombstone outlasts an absence", "internal/core/data/entries/expiry.go",
		"entry.Stamp.At < r.coverage.horizon()", "entry.Stamp.At < r.cfg.Clock().Add(-forgetAfter).UnixMicro()"},
	{"concurrent versions are stored", "protocol/records.go",
		"if !obsolete {", "if false && !obsolete {"},
	{"a restored node does not reuse dots", "internal/core/data/meshfs/update.go",
		"Fresh: rand.Uint64()", "Fresh: uint64(t.cfg.ID[len(t.cfg.ID)-1]) + rand.Uint64N(1)"},
	{"a new name needs a holder of its content", "internal/core/data/meshfs/save.go",
		"u.Place(ctx, s.Info.CID); err != nil {", "u.Place(ctx, s.Info.CID); err != nil && !errors.Is(err, api.ErrNotFound) {"},
	{"a live entry keeps its directories alive", "internal/core/data/meshfs/orphans.go",
		"return o.tree.revive(ctx, dir)", "return nil, nil"},
	{"a save names its base", "internal/core/data/meshfs/namespace/write.go",
		"return sameFile || sameLink", "return true || sameFile || sameLink"},
}

// TestTreeMutationsApply keeps the mutations in step with the source.
func TestTreeMutationsApply(t *testing.T) {
	for _, m := range treeMutations {
		source, err := os.ReadFile(filepath.Join("..", m.file))
		if err != nil || strings.Count(string(source), m.old) != 1 {
			t.Errorf("%s must contain %q once: %v", m.file, m.old, err)
		}
	}
}

// TestTreeModelCatchesMutations checks the model test itself: it must fail without any one rule.
func TestTreeModelCatchesMutations(t *testing.T) {
	needs.Time(t, "it builds the nodes once for each mutation")
	for _, m := range treeMutations {
		t.Run(m.rule, func(t *testing.T) {
			original, err := filepath.Abs(filepath.Join("..", m.file))
			if err != nil {
				t.Fatal(err)
			}
			source, err := os.ReadFile(original)
			if err != nil {
				t.Fatal(err)
			}
			write := func(name string, data []byte) string {
				name = filepath.Join(t.TempDir(), name)
				if err := os.WriteFile(name, data, 0o600); err != nil {
					t.Fatal(err)
				}
				return name
			}
			mutant := write("mutant.go", []byte(strings.Replace(string(source), m.old, m.new, 1)))
			overlay, _ := json.Marshal(map[string]any{"Replace": map[string]string{original: mutant}}) // strings always encode
			out, _ := osexec.CommandContext(t.Context(), "go", "test", "-overlay", write("overlay.json", overlay),
				"-tags", "e2e", "-vet=off", "-count=1", "-failfast", "-run", "^TestTreeModel$", ".", "-tree-seeds=30").CombinedOutput()
			_, finding, caught := strings.Cut(string(out), "--- FAIL: TestTreeModel/")
			if !caught {
				t.Fatalf("the model did not catch the mutation:\n%.2000s", out)
			}
			finding, _, _ = strings.Cut(finding, "history:")
			t.Logf("seed %s", strings.Join(strings.Fields(finding), " "))
		})
	}
}
