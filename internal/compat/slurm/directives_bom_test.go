package slurm

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/meshnode/meshnode/internal/frontend/script"
)

func TestByteOrderMarkHidesNoDirective(t *testing.T) {
	file := filepath.Join(t.TempDir(), "job.py")
	for _, head := range []string{"", "# comment\n", "\n"} {
		if err := os.WriteFile(file, []byte("\ufeff"+head+"#SBATCH -a 1-2\nprint()\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		text, err := readText(&script.Options{Words: []string{file}})
		if err != nil {
			t.Fatal(err)
		}
		if got, late := parse(text); len(got) != 1 || got[0].name != "array" || len(late) > 0 {
			t.Errorf("after %q: got %v and the late ones %q", head, got, late)
		}
	}
}
