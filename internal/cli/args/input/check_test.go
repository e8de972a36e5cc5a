package input

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/frontend/jobfile"
	"github.com/meshnode/meshnode/protocol"
)

func TestParseProgram(t *testing.T) {
	for text, want := range map[string]api.ProgramSpec{
		"x.wasm":            {Kind: protocol.Wasm, Path: "x.wasm"},
		"dir/a:b.wasm":      {Kind: protocol.Wasm, Path: "dir/a:b.wasm"},
		"./m.go":            {Kind: protocol.Wasm, Path: "./m.go"},
		"exec:python3 m.py": {Kind: protocol.Exec, Command: "python3 m.py"},
		"exec: cat a:b.go ": {Kind: protocol.Exec, Command: "cat a:b.go"},
		"func:sum":          {Kind: protocol.Func, Func: "sum"},
	} {
		if got, err := jobfile.Program(text); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%q: got %+v, %v", text, got, err)
		}
	}
	for _, text := range []string{"", "x", "x.py", "exec:", "exec: ", "func:", "Exec:cat", "http://x", "exec", "wasm:x"} {
		if got, err := jobfile.Program(text); err == nil {
			t.Errorf("%q: got %+v", text, got)
		}
	}
}

// TestCheckEncoding checks that UTF-16 text is rejected, including inside directories.
func TestCheckEncoding(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("plain", "a\n")
	write("empty", "")
	write("marked", "\xef\xbb\xbfa\n")
	if err := CheckEncoding([]string{"-", dir}); err != nil {
		t.Error(err)
	}
	write("wide", "\xff\xfea\x00\n\x00")
	if err := CheckEncoding([]string{dir}); err == nil || !strings.Contains(err.Error(), "wide") {
		t.Errorf("got %v", err)
	}
}

// FuzzArguments parses arbitrary text as a size and as a program.
func FuzzArguments(f *testing.F) {
	for _, text := range []string{"4096", "64MiB", "1.5G", "10MB", "9e99", "9223372036854775807", "x.wasm", "exec: sort -u", "func:count@1", ":"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if n, err := quantity.Bytes(text); err == nil && n < 1 {
			t.Fatalf("%q is %d bytes", text, n)
		}
		p, err := jobfile.Program(text)
		if err != nil {
			return
		}
		if p.Kind == protocol.Wasm && p.Path != text || p.Kind != protocol.Wasm && strings.TrimSpace(p.Command+p.Func) == "" {
			t.Fatalf("%q is the program %+v", text, p)
		}
	})
}
