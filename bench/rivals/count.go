//go:build ignore

// This program is the mapper of the race "words". It counts all words of its input in one table, and
// then prints a word<TAB>count line for each.
package main

import (
	"bufio"
	"bytes"
	"log"
	"os"
	"strconv"
)

func main() {
	counts := map[string]*int64{}
	lines := bufio.NewScanner(os.Stdin)
	lines.Buffer(make([]byte, 256<<10), 0)
	for lines.Scan() {
		for word := range bytes.SplitSeq(lines.Bytes(), []byte{' '}) {
			count := counts[string(word)]
			if count == nil {
				count = new(int64)
				counts[string(word)] = count
			}
			*count++
		}
	}
	if err := lines.Err(); err != nil {
		log.Fatal(err)
	}
	out := bufio.NewWriterSize(os.Stdout, 128<<10)
	for word, count := range counts {
		line := append(out.AvailableBuffer(), word...)
		line = strconv.AppendInt(append(line, '\t'), *count, 10)
		out.Write(append(line, '\n'))
	}
	if err := out.Flush(); err != nil {
		log.Fatal(err)
	}
}
