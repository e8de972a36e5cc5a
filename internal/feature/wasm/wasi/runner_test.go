package wasi

import (
	"path/filepath"
	"testing"

	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/internal/feature/subprocess/subprocesstest"
	"github.com/meshnode/meshnode/protocol"
)

// TestDefaultEngine checks that the default engine works on whatever machine runs the test.
func TestDefaultEngine(t *testing.T) {
	w, err := newRunner(t.TempDir(), engine(false))
	if err != nil {
		t.Fatal(err)
	}
	defer w.runtime.Close(t.Context())
	if _, bad := w.load(t.Context(), moduleFile(t, assemble(assembly{}))); bad != nil {
		t.Error(bad.Text)
	}
}

func TestHandWrittenModules(t *testing.T) {
	testModules(t, newTestPool(t, subprocess.Config{Size: 1}), false)
}

func testModules(t *testing.T, p *subprocesstest.Pool, interpret bool) {
	t.Helper()
	for _, c := range []struct {
		name   string
		module []byte
		kind   protocol.FailKind
	}{
		{"returns", assemble(assembly{}), ""},
		{"traps", assemble(assembly{code: []byte{opUnreachable}}), protocol.FailTrap},
		{"grows for ever, then traps", assemble(assembly{code: growForEver}), protocol.FailMemory},
		{"calls itself for ever", assemble(assembly{code: []byte{opCall, 0}}), protocol.FailTrap},
		{"needs too much from the start", assemble(assembly{pages: 4096}), protocol.FailMemory},
		{"imports something else", assemble(assembly{imports: "env"}), protocol.FailLoad},
		{"exports no _start", assemble(assembly{export: "main"}), protocol.FailLoad},
		{"is cut", assemble(assembly{})[:30], protocol.FailLoad},
		{"is text", []byte("hello"), protocol.FailLoad},
		{"returns again", assemble(assembly{}), ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			run := subprocess.Run{Program: Module{Path: moduleFile(t, c.module), Interpret: interpret}, Limits: subprocess.Limits{Memory: 64 << 20}}
			wantKind(t, runWith(t, p, run, ""), c.kind)
		})
	}
}

func TestMissingModuleIsTheHostsFault(t *testing.T) {
	p := newTestPool(t, subprocess.Config{Size: 1})
	run := subprocess.Run{Program: Module{Path: filepath.Join(t.TempDir(), "none.wasm")}}
	wantKind(t, runWith(t, p, run, ""), protocol.FailHost)
}

// TestManyModules runs more modules than a child keeps.
func TestManyModules(t *testing.T) {
	p := newTestPool(t, subprocess.Config{Size: 1})
	var paths []string
	for i := range subprocess.MaxModules + 3 {
		paths = append(paths, moduleFile(t, assemble(assembly{pages: i + 1})))
	}
	for range 3 {
		for i, path := range paths {
			r := runWith(t, p, subprocess.Run{Program: Module{Path: path}}, "")
			wantKind(t, r, "")
			if want := int64(i+1) << 16; r.PeakMemory != want {
				t.Fatalf("module %d had %d bytes of memory, want %d", i, r.PeakMemory, want)
			}
		}
	}
}
