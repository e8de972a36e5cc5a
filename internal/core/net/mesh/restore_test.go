package mesh

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
)

// TestLostCertificate checks that a node recovers its certificate from the roster. If that is gone
// too and the node has data, it must refuse to found a mesh and explain how to rejoin.
func TestLostCertificate(t *testing.T) {
	simulate(t, func(t *testing.T) {
		a := start(t, testConfig(t))
		b := start(t, joinFrom(t, t.TempDir(), a))
		awaitAlive(t, 2, a, b)
		if err := b.Close(); err != nil {
			t.Fatal(err)
		}
		lose := func(names ...string) {
			t.Helper()
			for _, name := range names {
				if err := os.Remove(b.dir.Path(name)); err != nil {
					t.Fatal(err)
				}
			}
		}
		later := b.cfg
		later.Join, later.Boot = "", b.cfg.Boot+1

		lose(datadir.CertFile)
		again := start(t, later)
		awaitAlive(t, 2, a, again)
		if again.MeshID() != a.MeshID() || again.ID() != b.ID() {
			t.Errorf("without its certificate it is %s in the mesh %s", again.ID(), again.MeshID())
		}
		if err := again.Close(); err != nil {
			t.Fatal(err)
		}

		later.Boot++
		lose(datadir.CertFile, datadir.RosterFile)
		later.Holds = func() (string, error) { return "3 files", nil }
		var file *datadir.FileError
		if _, err := New(later); !errors.As(err, &file) || !file.Stops || !strings.Contains(file.What, "3 files") ||
			!strings.Contains(file.Hint, "--join TOKEN") {
			t.Fatalf("without both it starts, or fails with %v", err)
		}
		back := joinFrom(t, later.Dir, a)
		back.Holds, back.Boot = later.Holds, later.Boot
		invited := start(t, back)
		awaitAlive(t, 2, a, invited)
		if invited.MeshID() != a.MeshID() || invited.ID() != b.ID() || invited.AbandonedMesh() {
			t.Errorf("invited again it is %s in the mesh %s", invited.ID(), invited.MeshID())
		}
	})
}
