//go:build e2e

package wordcount

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/feature/commands/command"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// sample returns text with words of many lengths, more distinct words than the mapper's table
// holds, and no final newline.
func sample() string {
	rng := rand.New(rand.NewPCG(1, 2))
	zipf := rand.NewZipf(rng, 1.1, 1, 1<<20)
	var b strings.Builder
	for range 400_000 {
		fmt.Fprintf(&b, "w%x", zipf.Uint64())
		b.WriteByte(" \t\n "[rng.IntN(4)])
	}
	for i := range 150_000 {
		fmt.Fprintf(&b, "only%d\n", i)
	}
	b.WriteString(strings.Repeat("long", 100<<10) + "\n\x00\xff \r\n\n\nlast")
	return b.String()
}

// script returns a Python program that is shipped with its task.
func script(t testing.TB, name string) subprocess.Program {
	t.Helper()
	path, err := filepath.Abs(name)
	if err != nil {
		t.Fatal(err)
	}
	files := command.Files{Shipped: []subprocess.File{{Name: name, Path: path}}}
	return command.Single{Files: files, Text: "python3 " + name}
}

// TestPrograms checks the Go, C and Python mappers, combiners and reducers against Count.
func TestPrograms(t *testing.T) {
	type pair struct {
		name         string
		map_, reduce subprocess.Program
	}
	pairs := []pair{
		{"python", script(t, "mapper.py"), script(t, "reducer.py")},
		{"go", moduleFile(t, "map.wasm", MapModule()), moduleFile(t, "reduce.wasm", ReduceModule())},
		{"c", cModule(t, "map.wasm"), cModule(t, "reduce.wasm")},
	}
	text := sample()
	want := count(t, one(text))
	cut := strings.LastIndexByte(text[:len(text)/2], '\n') + 1
	for _, p := range pairs {
		t.Run(p.name, func(t *testing.T) {
			t.Parallel()
			if p.name == "python" {
				needs.Tools(t, "python3")
			}
			pool := newPool(t)
			if got := run(t, pool, p.reduce, run(t, pool, p.map_, "")); got != "" {
				t.Errorf("an empty input gave %q", got)
			}
			var combined string
			for _, split := range []string{text[:cut], text[cut:]} {
				combined += run(t, pool, p.reduce, sortByWord(run(t, pool, p.map_, split)))
			}
			if got := run(t, pool, p.reduce, sortByWord(combined)); got != want {
				t.Errorf("the result (%d bytes) differs from the sequential count (%d bytes)", len(got), len(want))
			}
		})
	}
}
