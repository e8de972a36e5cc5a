package wasi

import (
	"context"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"go.uber.org/goleak"

	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/internal/feature/subprocess/subprocesstest"
)

var (
	newTestPool = subprocesstest.NewPool
	runWith     = subprocesstest.Run
	wantKind    = subprocesstest.WantKind
)

func TestMain(m *testing.M) {
	subprocess.ServeIfChild(Kind)
	subprocesstest.ServeIfNode(func(path string) subprocess.Program { return Module{Path: path} })
	goleak.VerifyTestMain(m, goleak.Cleanup(func(code int) {
		if dir, err := sharedDir(); err == nil {
			os.RemoveAll(dir)
		}
		os.Exit(code)
	}))
}

// sharedDir is the pool directory of all tests that use the Go program, so that it is compiled only
// once. That takes ten seconds under the race detector.
var sharedDir = sync.OnceValues(func() (string, error) { return os.MkdirTemp("", "wasm-test-") })

// newGoPool is a test pool for goProgram.
func newGoPool(t testing.TB, size int) *subprocesstest.Pool {
	t.Helper()
	dir, err := sharedDir()
	if err != nil {
		t.Fatal(err)
	}
	return newTestPool(t, subprocess.Config{Size: size, Dir: dir})
}

// goProgram returns the module for testdata/program.go, which is compiled once for all tests.
func goProgram(t testing.TB) string {
	t.Helper()
	module, err := compiledProgram()
	if err != nil {
		t.Fatal(err)
	}
	return moduleFile(t, module)
}

var compiledProgram = sync.OnceValues(func() ([]byte, error) {
	dir, err := os.MkdirTemp("", "wasm-test-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	path := filepath.Join(dir, "program.wasm")
	if err := CompileGo(context.Background(), "testdata/program.go", path); err != nil {
		return nil, err
	}
	return os.ReadFile(path)
})

func moduleFile(t testing.TB, binary []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "x.wasm")
	if err := os.WriteFile(path, binary, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}
