package wasi

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"go/scanner"
	"go/token"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/internal/base/shellword"
	"github.com/meshnode/meshnode/internal/core/task/resource"
	"github.com/meshnode/meshnode/protocol"
)

// maxSource limits a Go source file, and maxCompilerOutput the compiler output that is shown.
const (
	maxSource         = 16 << 20
	maxCompilerOutput = 4 << 10
)

// CompileGo compiles the single-file Go program source for WASI preview 1 and writes the module to
// out. The module depends only on the file's content and the Go version, not on its path. The
// program may import only the standard library.
func CompileGo(ctx context.Context, source, out string) error {
	goTool, err := exec.LookPath("go")
	if err != nil {
		return fmt.Errorf("compiling %s needs the go tool, which is not in PATH: "+
			"install Go, or compile it elsewhere (GOOS=wasip1 GOARCH=wasm go build -o x.wasm %s) and pass the .wasm",
			source, shellword.Path(filepath.Base(source)))
	}
	text, err := readSource(source)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "compile-go-")
	if err != nil {
		return fmt.Errorf("compiling %s: %w", source, err)
	}
	defer os.RemoveAll(dir)
	// The name is fixed because it becomes part of the module, and because the go tool gives names
	// such as x_test.go and x_linux.go a meaning.
	if err := os.WriteFile(filepath.Join(dir, "main.go"), text, 0o600); err != nil {
		return fmt.Errorf("compiling %s: %w", source, err)
	}
	cmd := exec.CommandContext(ctx, goTool, "build", "-trimpath", "-buildvcs=false", "-ldflags=-s -w -buildid=", "-o", "main.wasm", "main.go")
	cmd.Dir = dir
	cmd.Env = buildEnv(dir)
	output, err := cmd.CombinedOutput()
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err != nil {
		return compileError(source, output, err)
	}
	return publish(filepath.Join(dir, "main.wasm"), source, out)
}

// readSource reads a program's source. It rejects a library, for which go build would produce no
// module.
func readSource(source string) ([]byte, error) {
	info, err := os.Stat(source)
	if err != nil {
		return nil, fmt.Errorf("compiling a Go program: %w", err)
	}
	if info.IsDir() || info.Size() > maxSource {
		return nil, fmt.Errorf("compiling %s: a program is one .go file of at most %s", source, resource.FormatBytes(maxSource))
	}
	text, err := os.ReadFile(source)
	if err != nil {
		return nil, fmt.Errorf("compiling a Go program: %w", err)
	}
	name, err := packageName(source, text)
	if err != nil {
		return nil, fmt.Errorf("compiling %s: %w", source, err)
	}
	if name != "main" {
		return nil, fmt.Errorf("compiling %s: it is package %s; a program is package main with a func main", source, name)
	}
	return text, nil
}

// packageName returns the name in a source's package clause. The compiler reports all other mistakes, so the
// program need not link go/parser.
func packageName(source string, text []byte) (string, error) {
	file := token.NewFileSet().AddFile(source, -1, len(text))
	var s scanner.Scanner
	s.Init(file, text, nil, 0)
	start, keyword, _ := s.Scan()
	_, kind, name := s.Scan()
	if keyword != token.PACKAGE || kind != token.IDENT {
		return "", fmt.Errorf("%s: expected 'package' and a name", file.Position(start))
	}
	return name, nil
}

// buildEnv returns the environment without the settings that would affect the module. It sets
// GOENV=off because the go tool reads empty variables from that file.
func buildEnv(dir string) []string {
	env := append(os.Environ(), "GOOS=wasip1", "GOARCH=wasm", "CGO_ENABLED=0", "GO111MODULE=off", "GOENV=off", "GOFLAGS=",
		"GOWORK=off", "GOTOOLCHAIN=local", "GOWASM=", "GOEXPERIMENT=", "GODEBUG=", "GOPATH="+filepath.Join(dir, "none"))
	if _, err := os.UserCacheDir(); err != nil && os.Getenv("GOCACHE") == "" {
		env = append(env, "GOCACHE="+filepath.Join(dir, "cache")) // for a service without a home directory
	}
	return env
}

// compileError returns the compiler's errors with the user's file name substituted.
func compileError(source string, output []byte, err error) error {
	if !errors.As(err, new(*exec.ExitError)) {
		return fmt.Errorf("compiling %s: %w", source, err)
	}
	var lines []string
	hint := ""
	for line := range strings.Lines(string(output)) {
		line = strings.TrimRight(line, "\n")
		if strings.HasPrefix(line, "#") {
			continue // the header names the synthetic package
		}
		if rest, ok := strings.CutPrefix(strings.TrimPrefix(line, "./"), "main.go:"); ok {
			line = source + ":" + rest
		}
		if strings.Contains(line, "cannot find package") {
			line, _, _ = strings.Cut(line, " in any of:")
			hint = "\n(a .go program may import the standard library only; build others with GOOS=wasip1 GOARCH=wasm go build and pass the .wasm)"
		} else if strings.HasPrefix(line, "\t") && strings.Contains(line, "(from $GO") {
			continue
		}
		lines = append(lines, line)
	}
	text := strings.Join(lines, "\n")
	if len(text) > maxCompilerOutput {
		text = protocol.Cut(text, maxCompilerOutput) + "\n..."
	}
	return fmt.Errorf("compiling %s failed:\n%s%s", source, text, hint)
}

// publish checks the module and atomically writes it to out.
func publish(module, source, out string) error {
	b, err := os.ReadFile(module)
	if err != nil {
		return fmt.Errorf("compiling %s gave no module: %w", source, err)
	}
	if err := checkModule(bytes.NewReader(b)); err != nil {
		return fmt.Errorf("compiling %s: the result %w", source, err)
	}
	if err = disk.ReplaceFile(out, b, false); err == nil {
		err = os.Chmod(out, 0o644)
	}
	if err != nil {
		return fmt.Errorf("writing the module of %s: %w", source, err)
	}
	return nil
}
