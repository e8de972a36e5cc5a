//go:build e2e

package sortkey

import (
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/meshnode/meshnode/internal/testkit/needs"
	_ "github.com/meshnode/meshnode/internal/testkit/needs/needstest"
)

// TestGeneralNumbersMatchGNUSort does the same for -g.
func TestGeneralNumbersMatchGNUSort(t *testing.T) {
	needs.GNUSort(t)
	rapid.Check(t, func(t *rapid.T) {
		options := append([]string{"-g", "-t,"}, drawOptions(t, []string{"", "g", "gr", "gf"})...)
		options = slices.DeleteFunc(options, func(o string) bool { return strings.HasPrefix(o, "-t") && o != "-t," })
		var lines []string
		for range rapid.IntRange(0, 40).Draw(t, "lines") {
			lines = append(lines, strings.Join(rapid.SliceOfN(anyNotation, 1, 3).Draw(t, "fields"), ","))
		}
		compareSorts(t, options, lines)
	})
}
