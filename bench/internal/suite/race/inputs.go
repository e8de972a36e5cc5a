package race

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"hash/maphash"
	"math"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
)

// check returns an error unless the file or directory at path is the right answer.
type check func(path string) error

// writeFile creates a file of the chunks that next appends, until next returns nil.
func writeFile(path string, next func(buf []byte) []byte) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	w := bufio.NewWriterSize(f, 1<<20)
	for buf := next(nil); buf != nil; buf = next(buf[:0]) {
		_, _ = w.Write(buf) // Flush reports the error
	}
	return errors.Join(w.Flush(), f.Close())
}

// eachLine calls do with each line of a file, without its newline.
func eachLine(path string, do func(line []byte) error) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	lines := bufio.NewScanner(f)
	for lines.Scan() {
		if err := do(lines.Bytes()); err != nil {
			return err
		}
	}
	return lines.Err()
}

// checkTotals checks lines of a key, a tab and a number, in any order. The numbers in want are
// multiplied by unit.
func checkTotals(want map[string]int64, unit float64) check {
	return func(path string) error {
		seen := map[string]bool{}
		err := eachLine(path, func(line []byte) error {
			key, text, _ := bytes.Cut(line, []byte("\t"))
			got, err := strconv.ParseFloat(string(text), 64)
			total, known := want[string(key)]
			if err != nil || !known || seen[string(key)] || int64(math.Round(got*unit)) != total {
				return fmt.Errorf("the line %q is wrong or repeated", line)
			}
			seen[string(key)] = true
			return nil
		})
		if err == nil && len(seen) != len(want) {
			err = fmt.Errorf("it has %d keys instead of %d", len(seen), len(want))
		}
		return err
	}
}

// writeWords writes lines of eight words, whose frequencies follow Zipf's law. The vocabulary is ten
// times as large as the mapper's table.
func writeWords(path string, mib int, seed uint64) (check, error) {
	const distinct = 1_000_000
	zipf := rand.NewZipf(rand.New(rand.NewPCG(seed, 1)), 1.1, 1, distinct-1)
	counts, left := make([]int64, distinct), int64(mib)<<20
	err := writeFile(path, func(line []byte) []byte {
		if left <= 0 {
			return nil
		}
		for range 8 {
			word := zipf.Uint64()
			counts[word]++
			line = append(strconv.AppendUint(append(line, 'w'), word, 10), ' ')
		}
		line[len(line)-1] = '\n'
		left -= int64(len(line))
		return line
	})
	want := map[string]int64{}
	for word, n := range counts {
		if n > 0 {
			want["w"+strconv.Itoa(word)] = n
		}
	}
	return checkTotals(want, 1), err
}

// lineBytes is the length of the lines of writeLines, with their newline.
const lineBytes = 100

// alphanumeric is the alphabet of lines that a rival reads as text.
const alphanumeric = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"

// anyBytes returns an alphabet whose lines do not compress: every byte from the space upward.
func anyBytes() string {
	var b strings.Builder
	for c := ' '; c <= math.MaxUint8; c++ {
		b.WriteByte(byte(c))
	}
	return b.String()
}

// writeCountedLines writes lines of random bytes. The answer is numbers that add up to their count.
func writeCountedLines(path string, mib int, seed uint64) (check, error) {
	want := mib << 20 / lineBytes
	_, err := writeLines(path, want, seed, anyBytes())
	return func(path string) error {
		got := 0
		err := eachLine(path, func(line []byte) error {
			n, err := strconv.Atoi(string(bytes.TrimSpace(line)))
			got += n
			return err
		})
		if err == nil && got != want {
			err = fmt.Errorf("it counts %d lines instead of %d", got, want)
		}
		return err
	}, err
}

// writeLines writes n lines of random bytes from an alphabet. The answer is the sorted lines.
func writeLines(path string, n int, seed uint64, alphabet string) (check, error) {
	rng, hashSeed := rand.NewPCG(seed, 2), maphash.MakeSeed()
	var want uint64 // the sum of the lines' hashes, which does not depend on their order
	err := writeFile(path, func(line []byte) []byte {
		if n--; n < 0 {
			return nil
		}
		for bits := uint64(0); len(line) < lineBytes-1; bits >>= 8 {
			if len(line)%8 == 0 {
				bits = rng.Uint64()
			}
			line = append(line, alphabet[int(byte(bits))*len(alphabet)>>8])
		}
		want += maphash.Bytes(hashSeed, line)
		return append(line, '\n')
	})
	return func(path string) error {
		var got uint64
		var previous []byte
		err := eachLine(path, func(line []byte) error {
			if bytes.Compare(previous, line) > 0 {
				return fmt.Errorf("the line %q is out of order", line)
			}
			got, previous = got+maphash.Bytes(hashSeed, line), append(previous[:0], line...)
			return nil
		})
		if err == nil && got != want {
			err = errors.New("its lines are not those of the input")
		}
		return err
	}, err
}

// writeSales writes a CSV file of five columns, with 10,000 cities and amounts in cents.
func writeSales(path string, rows int, seed uint64) (check, error) {
	rng, cents, row := rand.New(rand.NewPCG(seed, 3)), map[string]int64{}, -1
	err := writeFile(path, func(line []byte) []byte {
		switch row++; {
		case row == 0:
			return append(line, "id,day,city,product,amount\n"...)
		case row > rows:
			return nil
		}
		city, amount := "city"+strconv.Itoa(rng.IntN(10_000)), rng.Int64N(100_000)
		cents[city] += amount
		return fmt.Appendf(line, "%d,2024-%02d-%02d,%s,product%d,%d.%02d\n", row, 1+rng.IntN(12), 1+rng.IntN(28), city, rng.IntN(500), amount/100, amount%100)
	})
	return checkTotals(cents, 100), err
}

// writeFiles writes files of up to 8 KiB, a hundred to a directory.
func writeFiles(root string, n int, seed uint64) (check, error) {
	rng := rand.New(rand.NewPCG(seed, 4))
	for i := range n {
		dir := filepath.Join(root, strconv.Itoa(i/100))
		data := make([]byte, 1+rng.IntN(8<<10))
		for j := range data {
			data[j] = byte('a' + rng.IntN(26))
		}
		if err := errors.Join(os.MkdirAll(dir, 0o700), os.WriteFile(filepath.Join(dir, strconv.Itoa(i)), data, 0o600)); err != nil {
			return nil, err
		}
	}
	return func(path string) error {
		if out, err := exec.Command("diff", "-rq", root, path).CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %.200s", err, out)
		}
		return nil
	}, nil
}
