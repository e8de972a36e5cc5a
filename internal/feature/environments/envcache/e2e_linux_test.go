//go:build e2e

package envcache

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/feature/environments/envspec"
	"github.com/meshnode/meshnode/internal/testkit/needs"
)

func TestFlushMarksEntries(t *testing.T) {
	c := In(t.TempDir())
	listed, other := installed(t, c, "a", 1), installed(t, c, "b", 1)
	if err := c.Flush([]string{strings.Repeat("c", 64), filepath.Base(listed.Dir)}); err != nil {
		t.Fatal(err)
	}
	if !listed.IsFlushed() || other.IsFlushed() {
		t.Errorf("the listed entry is flushed: %v; the other: %v", listed.IsFlushed(), other.IsFlushed())
	}
}

// A task may see a virtual environment at the path of the one that the node's interpreter has.
func TestVirtualEnvironmentDoesNotAddItself(t *testing.T) {
	needs.Tools(t, "python3")
	own, other := t.TempDir(), t.TempDir()
	for name, text := range VirtualRecipe(&envspec.Virtual{}, envspec.Answer{Sites: []string{own, other}}).Texts {
		must(t, os.WriteFile(filepath.Join(own, filepath.Base(name)), []byte(text), 0o600))
	}
	const code = "import site, sys; add = site.addsitedir; site.addsitedir = print; add(sys.argv[1])"
	added, err := exec.Command("python3", "-S", "-c", code, own).CombinedOutput()
	if err != nil || string(added) != other+"\n" {
		t.Errorf("the environment adds %q (%v), want only %s", added, err, other)
	}
}
