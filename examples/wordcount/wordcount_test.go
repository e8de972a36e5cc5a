package wordcount

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"fmt"
	"io"
	"iter"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"github.com/meshnode/meshnode/internal/feature/commands/command"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/internal/feature/wasm/wasi"
)

func TestMain(m *testing.M) {
	subprocess.ServeIfChild(wasi.Kind, command.Kind)
	goleak.VerifyTestMain(m)
}

// TestModulesAreCurrent fails if a source changed and its module was not rebuilt.
func TestModulesAreCurrent(t *testing.T) {
	sums, err := os.ReadFile("modules.sum")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"map.go", "map.wasm", "reduce.go", "reduce.wasm", "c/map.c", "c/map.wasm", "c/reduce.c", "c/reduce.wasm"} {
		b, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		if line := fmt.Sprintf("%x  %s\n", sha256.Sum256(b), name); !strings.Contains(string(sums), line) {
			t.Errorf("%s does not match modules.sum: run go generate ./examples/wordcount", name)
		}
	}
	if sha256.Sum256(MapModule()) == sha256.Sum256(ReduceModule()) {
		t.Error("both modules are the same")
	}
}

func one(text string) iter.Seq2[io.Reader, error] { return texts([]string{text}) }

func texts(all []string) iter.Seq2[io.Reader, error] {
	return func(yield func(io.Reader, error) bool) {
		for _, text := range all {
			if !yield(strings.NewReader(text), nil) {
				return
			}
		}
	}
}

func count(t testing.TB, inputs iter.Seq2[io.Reader, error]) string {
	t.Helper()
	var out bytes.Buffer
	if err := Count(&out, inputs); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func TestCount(t *testing.T) {
	for _, c := range []struct {
		name   string
		inputs []string
		want   string
	}{
		{"nothing", nil, ""},
		{"empty", []string{"", " \n\t \n"}, ""},
		{"sorted by bytes", []string{"b a\tB\na é b"}, "B\t1\na\t2\nb\t2\né\t1\n"},
		{"end of input ends a word", []string{"wo", "rd"}, "rd\t1\nwo\t1\n"},
		{"other white space is part of a word", []string{"a\rb\r\na\vb a\u00a0b"}, "a\vb\t1\na\rb\r\t1\na\u00a0b\t1\n"},
		{"longer than a buffer", []string{strings.Repeat("x", 600<<10) + " y"}, strings.Repeat("x", 600<<10) + "\t1\ny\t1\n"},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got := count(t, texts(c.inputs)); got != c.want {
				t.Errorf("got %.100q, want %.100q", got, c.want)
			}
		})
	}
}

func TestCountFails(t *testing.T) {
	broken := func(yield func(io.Reader, error) bool) { yield(nil, os.ErrPermission) }
	if err := Count(io.Discard, broken); err == nil {
		t.Error("an input that cannot be opened gave no error")
	}
}

// sortByWord simulates the shuffle between the mapper and the reducer.
func sortByWord(lines string) string {
	all := strings.SplitAfter(lines, "\n")
	slices.SortStableFunc(all, func(a, b string) int {
		keyA, _, _ := strings.Cut(a, "\t")
		keyB, _, _ := strings.Cut(b, "\t")
		return cmp.Compare(keyA, keyB)
	})
	return strings.Join(all, "")
}

func moduleFile(t testing.TB, name string, module []byte) subprocess.Program {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, module, 0o600); err != nil {
		t.Fatal(err)
	}
	return wasi.Module{Path: path}
}

func newPool(t testing.TB) *subprocess.Pool {
	t.Helper()
	pool := subprocess.NewPool(subprocess.Config{Size: 1, Dir: t.TempDir()})
	t.Cleanup(func() {
		if err := pool.Close(); err != nil {
			t.Error(err)
		}
	})
	return pool
}

func run(t testing.TB, pool *subprocess.Pool, p subprocess.Program, in string) string {
	t.Helper()
	var out bytes.Buffer
	report, err := pool.Run(t.Context(), subprocess.Run{Program: p, In: strings.NewReader(in), Out: &out})
	if err != nil {
		t.Fatalf("%v\n%s", err, report.Log)
	}
	return out.String()
}

// cModule returns a module from the directory c.
func cModule(t testing.TB, name string) subprocess.Program {
	t.Helper()
	path, err := filepath.Abs(filepath.Join("c", name))
	if err != nil {
		t.Fatal(err)
	}
	return wasi.Module{Path: path}
}

func TestReduceRejectsMalformedLines(t *testing.T) {
	pool := newPool(t)
	for language, program := range map[string]subprocess.Program{"go": moduleFile(t, "reduce.wasm", ReduceModule()), "c": cModule(t, "reduce.wasm")} {
		for _, line := range []string{"word", "word\tx", "word\t", "\n", "word\t99999999999999999999999"} {
			report, err := pool.Run(t.Context(), subprocess.Run{Program: program, In: strings.NewReader(line + "\n")})
			if err == nil || !bytes.Contains(report.Log, []byte("in the line")) {
				t.Errorf("%s, %q: got error %v, log %q", language, line, err, report.Log)
			}
		}
	}
}

// goSource returns source code of the standard library as realistic input.
func goSource(b *testing.B) string {
	var text bytes.Buffer
	root := filepath.Join(strings.TrimSpace(goroot(b)), "src", "*", "*.go")
	paths, err := filepath.Glob(root)
	if err != nil || len(paths) == 0 {
		b.Fatal("no Go source found", err)
	}
	for _, path := range paths {
		if file, err := os.ReadFile(path); err == nil {
			text.Write(file)
		}
	}
	return text.String()
}

func goroot(b *testing.B) string {
	out, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		b.Fatal(err)
	}
	return string(out)
}

func BenchmarkMapModule(b *testing.B) {
	text := goSource(b)
	for language, program := range map[string]subprocess.Program{"go": moduleFile(b, "map.wasm", MapModule()), "c": cModule(b, "map.wasm")} {
		b.Run(language, func(b *testing.B) {
			pool := newPool(b)
			run(b, pool, program, "")
			b.SetBytes(int64(len(text)))
			for b.Loop() {
				run(b, pool, program, text)
			}
		})
	}
}

func BenchmarkReduceModule(b *testing.B) {
	pool, program := newPool(b), moduleFile(b, "reduce.wasm", ReduceModule())
	text := sortByWord(run(b, pool, moduleFile(b, "map.wasm", MapModule()), goSource(b)))
	run(b, pool, program, "")
	b.SetBytes(int64(len(text)))
	for b.Loop() {
		run(b, pool, program, text)
	}
}

func BenchmarkCount(b *testing.B) {
	text := goSource(b)
	b.SetBytes(int64(len(text)))
	for b.Loop() {
		count(b, one(text))
	}
}
