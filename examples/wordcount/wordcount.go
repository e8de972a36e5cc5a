// Package wordcount provides a word count mapper and reducer as WebAssembly modules, and a
// sequential implementation against which to check their result. Its directory also has Python
// versions for Hadoop Streaming.
//
// Use [MapModule] and [ReduceModule] from Go, or pass the files to "meshnode run":
//
//	meshnode run --map map.wasm --combine reduce.wasm --reduce reduce.wasm --in DIR
//
// A word is a run of bytes other than space, tab and newline. The package keeps no state, and its
// functions are safe for concurrent use.
package wordcount

import (
	"bufio"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"iter"
	"maps"
	"slices"
	"strconv"
)

//go:generate go run build.go

//go:embed map.wasm
var mapModule string

//go:embed reduce.wasm
var reduceModule string

//go:embed c/map.wasm
var cMapModule string

//go:embed c/reduce.wasm
var cReduceModule string

// CModules returns the C versions of the mapper and the reducer, compiled to WebAssembly. They are
// far smaller than the Go versions, so nodes fetch, compile and start them much faster.
func CModules() (mapper, reducer []byte) { return []byte(cMapModule), []byte(cReduceModule) }

// MapModule returns map.go compiled to WebAssembly.
func MapModule() []byte { return []byte(mapModule) }

// ReduceModule returns reduce.go compiled to WebAssembly. It also serves as the combiner.
func ReduceModule() []byte { return []byte(reduceModule) }

// Count counts the words of all inputs in one goroutine. For each word, in byte order, it writes a
// line with the word, a tab and the count. The end of an input ends a word. Count returns the first
// error from an input or from out.
func Count(out io.Writer, inputs iter.Seq2[io.Reader, error]) error {
	counts := map[string]*int{}
	buf := make([]byte, 256<<10)
	for in, err := range inputs {
		if err != nil {
			return fmt.Errorf("counting words: %w", err)
		}
		if err := countOne(counts, in, buf); err != nil {
			return fmt.Errorf("counting words: %w", err)
		}
	}
	w := bufio.NewWriterSize(out, 128<<10)
	var line []byte
	for _, word := range slices.Sorted(maps.Keys(counts)) {
		line = append(append(line[:0], word...), '\t')
		line = append(strconv.AppendInt(line, int64(*counts[word]), 10), '\n')
		if _, err := w.Write(line); err != nil {
			return fmt.Errorf("writing the counts: %w", err)
		}
	}
	return w.Flush()
}

// countOne adds the words of in to counts. A word that spans two reads is collected in part.
func countOne(counts map[string]*int, in io.Reader, buf []byte) error {
	var part []byte
	for {
		n, err := in.Read(buf)
		start := 0
		for i, b := range buf[:n] {
			if b != ' ' && b != '\t' && b != '\n' {
				continue
			}
			word := buf[start:i]
			if len(part) > 0 {
				part = append(part, word...)
				word = part
			}
			countWord(counts, word)
			start, part = i+1, part[:0]
		}
		part = append(part, buf[start:n]...)
		if errors.Is(err, io.EOF) {
			countWord(counts, part)
			return nil
		}
		if err != nil {
			return err
		}
	}
}

func countWord(counts map[string]*int, word []byte) {
	if len(word) == 0 {
		return
	}
	if n := counts[string(word)]; n != nil {
		*n++
		return
	}
	one := 1
	counts[string(word)] = &one
}
