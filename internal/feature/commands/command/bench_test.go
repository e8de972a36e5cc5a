package command

import (
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/internal/feature/subprocess/subprocesstest"
)

func BenchmarkTrue(b *testing.B) {
	subprocesstest.Benchmark(b, Single{Text: "true"}, "")
}

func BenchmarkStreamCommand(b *testing.B) {
	subprocesstest.Benchmark(b, Single{Text: "cat"}, strings.Repeat("0123456789abcde\n", 1<<20))
}

func BenchmarkShortCommand(b *testing.B) {
	p := newTestPool(b, subprocess.Config{Size: 1})
	for r := smallBatch("/bin/true 1"); b.Loop(); {
		if _, err := p.Run(b.Context(), r); err != nil {
			b.Fatal(err)
		}
	}
}
