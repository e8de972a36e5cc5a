package bundle

import (
	"bufio"
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/data/fileset"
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

// A directory that is sent may contain the temporary directory.
func TestBundleDoesNotSendItself(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("TMPDIR", ".")
	spool, err := fileset.NewSpool()
	if err != nil {
		t.Fatal(err)
	}
	defer spool.Close()
	b, err := New(spool, &Rules{Dir: "/project", Base: []string{"."}}, nil, func(text string) { t.Error(text) })
	if err != nil {
		t.Fatal(err)
	}
	var e shellcmd.Command
	if _, err := b.Pack(&e, &Layout{}, nil); err != nil || len(e.Files) != 1 || !e.Files[0].Folder {
		t.Errorf("the command gets %+v, %v", e.Files, err)
	}
}
