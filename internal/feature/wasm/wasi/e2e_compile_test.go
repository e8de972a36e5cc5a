//go:build e2e

package wasi

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/feature/subprocess"
)

func TestCompileGoIsReproducible(t *testing.T) {
	t.Parallel()
	var modules [][]byte
	for _, name := range []string{"hello.go", "other_test.go"} {
		out := filepath.Join(t.TempDir(), "x.wasm")
		if err := CompileGo(t.Context(), writeFile(t, name, hello), out); err != nil {
			t.Fatal(err)
		}
		if err := Check(out); err != nil {
			t.Error(err)
		}
		b, err := os.ReadFile(out)
		if err != nil {
			t.Fatal(err)
		}
		modules = append(modules, b)
	}
	if !bytes.Equal(modules[0], modules[1]) {
		t.Error("the same source under two names gave two modules")
	}
	p := newTestPool(t, subprocess.Config{Size: 1})
	r := runWith(t, p, subprocess.Run{Program: Module{Path: moduleFile(t, modules[0])}}, "")
	wantKind(t, r, "")
	if string(r.Log) != "1\n" {
		t.Errorf("logged %q", r.Log)
	}
}

func TestCompileGoErrors(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, source string
		want         []string
	}{
		{"type error", "package main\n\nfunc main() { var x int = \"a\" }\n", []string{"prog.go:3:", "cannot use"}},
		{"syntax error", "package main\n\nfunc main() {\n", []string{"prog.go:", "syntax error"}},
		{"not main", "package lib\n", []string{"package lib", "package main"}},
		{"not Go", "hello", []string{"prog.go:1:1"}},
		{"no main", "package main\n", []string{"main"}},
		{"a module", "package main\n\nimport _ \"example.com/x\"\n\nfunc main() {}\n", []string{"prog.go:3:", "standard library only"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			source := writeFile(t, "prog.go", c.source)
			err := CompileGo(t.Context(), source, filepath.Join(t.TempDir(), "x.wasm"))
			if err == nil {
				t.Fatal("it compiled")
			}
			for _, want := range c.want {
				if !strings.Contains(err.Error(), want) {
					t.Errorf("got %q, want %q in it", err, want)
				}
			}
			if strings.Contains(err.Error(), "compile-go-") {
				t.Errorf("the error shows our own directory: %q", err)
			}
		})
	}
}
