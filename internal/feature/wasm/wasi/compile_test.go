package wasi

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func writeFile(t *testing.T, name, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

const hello = "package main\n\nfunc main() { println(min(1, 2)) }\n"

func TestCompileGoWithoutGo(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	err := CompileGo(t.Context(), writeFile(t, "x.go", hello), filepath.Join(t.TempDir(), "x.wasm"))
	if err == nil || !strings.Contains(err.Error(), "install Go") {
		t.Errorf("got %v, want a hint to install Go", err)
	}
}

func TestCompileGoIsCancelled(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := CompileGo(ctx, writeFile(t, "x.go", hello), filepath.Join(t.TempDir(), "x.wasm")); err != context.Canceled {
		t.Errorf("got %v", err)
	}
	if err := CompileGo(t.Context(), filepath.Join(t.TempDir(), "none.go"), "x.wasm"); err == nil {
		t.Error("a missing file compiled")
	}
}

func TestCheck(t *testing.T) {
	for _, c := range []struct {
		name   string
		module []byte
		want   string
	}{
		{"fine", assemble(assembly{}), ""},
		{"imports WASI", assemble(assembly{imports: wasiModule}), ""},
		{"imports gojs", assemble(assembly{imports: "gojs"}), "GOOS=wasip1"},
		{"imports env", assemble(assembly{imports: "env"}), "wasi-sdk"},
		{"a library", assemble(assembly{export: "add"}), "library"},
		{"empty", nil, "not a wasm module"},
		{"text", []byte("#!/bin/sh\n"), "not a wasm module"},
		{"a component", []byte(wasmMagic + wasmComponent), "component"},
		{"another version", []byte(wasmMagic + "\x02\x00\x00\x00"), "version"},
		{"cut", assemble(assembly{imports: "env"})[:20], "damaged"},
		{"huge imports", []byte(wasmMagic + wasmVersion + "\x02\x80\x80\x80\x10"), "at most"},
		{"huge code", []byte(wasmMagic + wasmVersion + "\x0a\x80\x80\x80\x10"), "truncated"},
	} {
		t.Run(c.name, func(t *testing.T) {
			err := Check(moduleFile(t, c.module))
			if c.want == "" && err != nil {
				t.Errorf("refused: %v", err)
			}
			if c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
				t.Errorf("got %v, want %q in it", err, c.want)
			}
		})
	}
	if err := Check(t.TempDir()); err == nil {
		t.Error("a directory passed")
	}
	if err := Check(filepath.Join(t.TempDir(), "none")); err == nil {
		t.Error("a missing file passed")
	}
}

// FuzzCheck checks that no file causes a panic or an infinite loop.
func FuzzCheck(f *testing.F) {
	f.Add(assemble(assembly{imports: wasiModule}))
	f.Add(assemble(assembly{})[:30])
	f.Fuzz(func(t *testing.T, module []byte) {
		_ = checkModule(bytes.NewReader(module))
		_ = joinSegments(module)
	})
}
