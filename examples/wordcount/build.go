//go:build ignore

// This program compiles the modules next to their sources and writes modules.sum:
//
//	go generate ./examples/wordcount
//
// The C modules need clang for WASI. On Debian:
//
//	apt install clang lld wasi-libc libclang-rt-dev-wasm32
package main

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"

	"github.com/meshnode/meshnode/internal/feature/wasm/wasi"
)

func main() {
	if err := build(context.Background()); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func build(ctx context.Context) error {
	var sums []byte
	for _, name := range []string{"map", "reduce", "c/map", "c/reduce"} {
		source, module, compile := name+".go", name+".wasm", wasi.CompileGo
		if name[0] == 'c' {
			source, compile = name+".c", compileC
		}
		if err := compile(ctx, source, module); err != nil {
			return err
		}
		for _, file := range []string{source, module} {
			b, err := os.ReadFile(file)
			if err != nil {
				return err
			}
			sums = fmt.Appendf(sums, "%x  %s\n", sha256.Sum256(b), file)
		}
	}
	return os.WriteFile("modules.sum", sums, 0o644)
}

func compileC(ctx context.Context, source, module string) error {
	cmd := exec.CommandContext(ctx, "clang", "--target=wasm32-wasi", "-O2", "-Wall", "-Wextra", "-Werror", "-Wl,--strip-all", "-o", module, source)
	cmd.Stdout, cmd.Stderr = os.Stderr, os.Stderr
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("compiling %s with clang for WASI: %w", source, err)
	}
	return nil
}
