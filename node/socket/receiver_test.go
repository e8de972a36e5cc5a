//go:build e2e

package socket

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestExecutableReceivesFiles(t *testing.T) {
	dir := t.TempDir()
	if err := offerExecutable(dir); err != nil {
		t.Fatal(err)
	}
	var process struct{ Program string }
	text, _ := os.ReadFile(filepath.Join(dir, "process.json")) // a failure shows below
	if err := json.Unmarshal(text, &process); err != nil {
		t.Fatal(err)
	}
	if len(os.Args) == 2 && os.Args[1] == "_receive" {
		t.Fatal("the process has run its tests instead")
	}
	out, err := exec.Command(process.Program, "_receive").Output()
	if err != nil || !strings.HasPrefix(string(out), "meshnode receiver") {
		t.Errorf("got %q, %v", out, err)
	}
}
