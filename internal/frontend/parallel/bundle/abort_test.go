package bundle

import (
	"bufio"
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/exec/shellcmd"
)

func TestInterruptedReturnLeavesNoFile(t *testing.T) {
	var report bytes.Buffer
	const size = 3 * shellcmd.MaxPart
	if err := shellcmd.NewReportWriter(&report).File(shellcmd.File{Name: "out", Size: size}, strings.NewReader(strings.Repeat("x", size))); err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	to := shellcmd.Sink{File: func(f shellcmd.File) (io.WriteCloser, error) { return Receive(f, filepath.Join(dir, f.Name)) }}
	if _, err := shellcmd.ReadReport(bufio.NewReader(io.LimitReader(&report, size/2)), to); err == nil {
		t.Error("a truncated report was accepted")
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("the directory holds %v, %v", left, err)
	}
}
