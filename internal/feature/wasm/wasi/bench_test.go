package wasi

import (
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/feature/subprocess/subprocesstest"
)

func BenchmarkTinyModule(b *testing.B) {
	subprocesstest.Benchmark(b, Module{Path: moduleFile(b, assemble(assembly{}))}, "")
}

func BenchmarkGoModule(b *testing.B) {
	subprocesstest.Benchmark(b, Module{Path: goProgram(b)}, "")
}

func BenchmarkStreamModule(b *testing.B) {
	subprocesstest.Benchmark(b, Module{Path: goProgram(b)}, "cat\n"+strings.Repeat("0123456789abcde\n", 1<<20))
}
