//go:build e2e

package wan

import (
	"testing"

	"github.com/meshnode/meshnode/bench/internal/suite/suitetest"
)

// TestTransfersFillALongLink runs in virtual time. Its bounds are below the targets, because the first
// round trips weigh more in a short transfer.
func TestTransfersFillALongLink(t *testing.T) {
	r := suitetest.JSON[report](t, newSuite(), "--size 64")
	for name, least := range map[string]float64{"put": 350, "get": 450, "spread": 150, "environment": 300} {
		if got := r.Throughput[name]; len(got) != 1 || got[0] < least || got[0] > float64(standard.mbit) {
			t.Errorf("%s: %.0f Mbit/s, want %.0f to %d", name, got, least, standard.mbit)
		}
	}
}
