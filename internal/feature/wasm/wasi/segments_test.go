package wasi

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"os"
	"testing"

	"github.com/tetratelabs/wazero"
)

// withData returns a module with the given data segments.
func withData(all []segment) []byte {
	data := writeSegments(all)
	return append(append(append(assemble(assembly{}), dataSection), number(len(data))...), data...)
}

// memoryOf returns the first page of a module's initial memory.
func memoryOf(t *testing.T, r wazero.Runtime, module []byte) []byte {
	t.Helper()
	instance, err := r.InstantiateWithConfig(t.Context(), module, wazero.NewModuleConfig().WithName("").WithStartFunctions())
	if err != nil {
		t.Fatal(err)
	}
	defer instance.Close(t.Context())
	page, _ := instance.Memory().Read(0, 1<<16)
	return bytes.Clone(page)
}

// TestJoinedSegments checks that merging never changes a module's initial memory.
func TestJoinedSegments(t *testing.T) {
	t.Parallel()
	r := wazero.NewRuntimeWithConfig(t.Context(), wazero.NewRuntimeConfigInterpreter())
	defer r.Close(t.Context())
	rnd := rand.New(rand.NewPCG(1, 1))
	fewer := 0
	for range 200 {
		var all []segment
		for at := rnd.IntN(200); at < 1<<16-400 && len(all) < 60; {
			s := segment{uint32(at), make([]byte, rnd.IntN(200))}
			for i := range s.data {
				s.data[i] = byte(rnd.Uint32())
			}
			all = append(all, s)
			at += len(s.data) + rnd.IntN(3*segmentGap)
			if rnd.IntN(200) == 0 {
				at -= min(at, 300) // overlaps earlier segments
			}
		}
		if rnd.IntN(2) == 0 {
			rnd.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
		}
		module := withData(all)
		joined := joinSegments(module)
		if !bytes.Equal(memoryOf(t, r, module), memoryOf(t, r, joined)) {
			t.Fatalf("merging changed the initial memory of %v", all)
		}
		if len(joined) != len(module) {
			fewer++
		}
	}
	if fewer < 100 {
		t.Errorf("of 200 modules %d were changed", fewer)
	}
}

// TestSegmentsOfGo checks that a Go program ends up with few segments, and that truncated modules
// are handled.
func TestSegmentsOfGo(t *testing.T) {
	t.Parallel()
	module, err := os.ReadFile("../../../../examples/wordcount/map.wasm")
	if err != nil {
		t.Fatal(err)
	}
	count := func(module []byte) int {
		for rest := module[8:]; len(rest) > 0; {
			size, n := binary.Uvarint(rest[1:])
			if rest[0] == dataSection {
				all, _ := readSegments(rest[1+n:][:size])
				return len(all)
			}
			rest = rest[1+n+int(size):]
		}
		return 0
	}
	before, after := count(module), count(joinSegments(module))
	t.Logf("%d segments, joined %d", before, after)
	if before < 1000 || after > 100 {
		t.Errorf("%d segments were joined to %d", before, after)
	}
	for i := 0; i < len(module); i += 1 + len(module)/500 {
		if got := joinSegments(module[:i:i]); len(got) > i {
			t.Errorf("the first %d bytes became %d", i, len(got))
		}
	}
}
