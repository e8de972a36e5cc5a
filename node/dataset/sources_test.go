//go:build e2e

package dataset

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/testnet"
)

var (
	textLines    = Define("test-lines", func(f *Flow, path string) Set[string] { return Text(f, path) })
	sampledLines = Define("test-sampled", func(f *Flow, path string) Set[int64] {
		return Keys(Sample(ZipWithIndex(Text(f, path)), 0.01, 7))
	})
)

func TestTextReadsDirectoriesAndPatterns(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{"a.txt": "\ufeffa\r\nb\r\n", "c[1].log": "c", ".a.txt.crc": "crc", "_x.txt": "x"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	testnet.Run(t, testnet.Config{Nodes: 1, Funcs: Funcs()}, func(t *testing.T, net *testnet.Net) {
		for path, want := range map[string]string{"": "a,b,c", "*": "a,b,c", "*.txt": "a,b", "c[1].log": "c", "_*": "x"} {
			result, err := textLines.Run(t.Context(), net.Node(0), filepath.Join(dir, path))
			if err != nil {
				t.Fatal(err)
			}
			if got, err := result.Collect(t.Context()); err != nil || strings.Join(got, ",") != want {
				t.Errorf("%q: got %q, %v; want %s", path, got, err, want)
			}
		}
		if _, err := textLines.Run(t.Context(), net.Node(0), filepath.Join(dir, "*.csv")); !errors.Is(err, node.ErrInput) {
			t.Errorf("a pattern without matches: got %v, want ErrInput", err)
		}
	})
}

func TestSampleIgnoresSlots(t *testing.T) {
	path := filepath.Join(t.TempDir(), "lines")
	// Inputs of up to 16 MiB form one split on any mesh.
	if err := os.WriteFile(path, []byte(strings.Repeat(strings.Repeat("x", 1023)+"\n", 20<<10)), 0o600); err != nil {
		t.Fatal(err)
	}
	var samples [2][]int64
	for i, slots := range []int{1, 4} {
		testnet.Run(t, testnet.Config{Nodes: 1, Slots: slots, Funcs: Funcs()}, func(t *testing.T, net *testnet.Net) {
			result, err := sampledLines.Run(t.Context(), net.Node(0), path)
			if err == nil {
				samples[i], err = result.Collect(t.Context())
			}
			if err != nil {
				t.Fatal(err)
			}
		})
	}
	if len(samples[0]) == 0 || !slices.Equal(samples[0], samples[1]) {
		t.Errorf("one slot sampled lines %v, four slots sampled %v", samples[0], samples[1])
	}
}
