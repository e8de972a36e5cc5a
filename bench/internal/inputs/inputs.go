// Package inputs writes the inputs of the benchmarks from a seed, and checks their answers. It keeps no
// state. A Check is not safe for concurrent use.
package inputs

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"io/fs"
	"math"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
)

// Check returns an error unless the file or directory at path is the right answer.
type Check func(path string) error

// Stream returns the writer of an input file whose answer the entrants check themselves.
func Stream(write func(w io.Writer, size int, seed uint64) error) func(string, int, uint64) (Check, error) {
	return func(path string, size int, seed uint64) (Check, error) {
		return func(string) error { return nil }, Create(path, func(w io.Writer) error { return write(w, size, seed) })
	}
}

// Create creates a file, and passes a buffered writer of it to write.
func Create(path string, write func(io.Writer) error) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	w := bufio.NewWriterSize(f, 1<<20)
	return errors.Join(write(w), w.Flush(), f.Close())
}

// WriteFile creates a file of the chunks that next appends to an empty buffer. It ends after n chunks,
// or when next returns nil.
func WriteFile(path string, n int, next func(buf []byte, i int) []byte) error {
	return Create(path, func(w io.Writer) (err error) {
		buf := []byte{}
		for i := 0; i < n && buf != nil && err == nil; i++ {
			buf = next(buf[:0], i)
			_, err = w.Write(buf)
		}
		return err
	})
}

// WriteNested writes a file and creates its directory.
func WriteNested(path string, data []byte) error {
	return errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, data, 0o600))
}

// File is a file of an input, and the number of bytes in the files before it.
type File struct {
	Path   string
	Offset int64
}

// ListFiles returns the files at or below root, and their total size.
func ListFiles(root string) (files []File, total int64, err error) {
	err = filepath.Walk(root, func(path string, info fs.FileInfo, err error) error {
		if err == nil && !info.IsDir() {
			files, total = append(files, File{path, total}), total+info.Size()
		}
		return err
	})
	return files, total, err
}

// SameAsFirst returns a check that every file equals the first one that it is given.
func SameAsFirst() Check {
	var want []byte
	return func(path string) error {
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		defer f.Close()
		hash := sha256.New()
		_, err = io.Copy(hash, f)
		if want == nil {
			want = hash.Sum(nil)
		}
		if err == nil && !bytes.Equal(hash.Sum(nil), want) {
			err = errors.New("it differs from the expected bytes")
		}
		return err
	}
}

// RandomBytes returns bytes that do not compress.
func RandomBytes(size int, seed uint64) io.Reader {
	return io.LimitReader(rand.NewChaCha8(sha256.Sum256(strconv.AppendUint(nil, seed, 10))), int64(size))
}

// WriteRandom writes random bytes. The answer is a copy.
func WriteRandom(path string, size int, seed uint64) (Check, error) {
	same := SameAsFirst()
	err := Create(path, func(w io.Writer) error {
		_, err := io.Copy(w, RandomBytes(size, seed))
		return err
	})
	return same, errors.Join(err, same(path))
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

// CheckTotals checks lines of a key, a tab and a number, in any order. The numbers in want are
// multiplied by unit.
func CheckTotals(want map[string]int64, unit float64) Check {
	return func(path string) error {
		seen := map[string]bool{}
		err := eachLine(path, func(line []byte) error {
			key, text, _ := bytes.Cut(line, []byte("\t"))
			got, err := strconv.ParseFloat(string(text), 64)
			total, known := want[string(key)]
			right := err == nil && known && int64(math.Round(got*unit)) == total
			if !right || seen[string(key)] {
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

// WriteZipfLines writes lines of eight words, whose frequencies follow Zipf's law. It returns their counts.
func WriteZipfLines(path string, left int64, distinct, seed uint64) ([]int64, error) {
	zipf, counts := rand.NewZipf(rand.New(rand.NewPCG(seed, 1)), 1.1, 1, distinct-1), make([]int64, distinct)
	return counts, WriteFile(path, math.MaxInt, func(line []byte, _ int) []byte {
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
}

// WriteWords writes words from a vocabulary that is ten times as large as the mapper's table.
var WriteWords = WordsFrom(1_000_000)

// WordsFrom returns a writer of words from a vocabulary of a size.
func WordsFrom(distinct uint64) func(string, int, uint64) (Check, error) {
	return func(path string, mib int, seed uint64) (Check, error) {
		counts, err := WriteZipfLines(path, int64(mib)<<20, distinct, seed)
		want := map[string]int64{}
		for word, n := range counts {
			if n > 0 {
				want["w"+strconv.Itoa(word)] = n
			}
		}
		return CheckTotals(want, 1), err
	}
}

// LineBytes is the length of the lines of WriteLines, with their newline.
const LineBytes = 100

// Alphanumeric is the alphabet of lines that a rival reads as text.
const Alphanumeric = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"

// AnyBytes returns an alphabet whose lines do not compress: every byte from the space upward.
func AnyBytes() string {
	var b strings.Builder
	for c := ' '; c <= math.MaxUint8; c++ {
		b.WriteByte(byte(c))
	}
	return b.String()
}

// WriteCountedLines writes lines of random bytes. The answer is numbers that add up to their count.
func WriteCountedLines(path string, mib int, seed uint64) (Check, error) {
	want := mib << 20 / LineBytes
	_, err := WriteLines(path, want, seed, AnyBytes())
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

// WriteLines writes n lines of random bytes from an alphabet. The answer is the sorted lines.
func WriteLines(path string, n int, seed uint64, alphabet string) (Check, error) {
	rng, hashSeed := rand.NewPCG(seed, 2), maphash.MakeSeed()
	var want uint64 // the sum of the lines' hashes, which does not depend on their order
	err := WriteFile(path, n, func(line []byte, _ int) []byte {
		for bits := uint64(0); len(line) < LineBytes-1; bits >>= 8 {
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

// WriteSales writes a CSV file of four columns, with 20,000 cities and amounts in cents. The last column
// is quoted, because it contains a comma.
func WriteSales(path string, rows int, seed uint64) (Check, error) {
	rng, cents := rand.New(rand.NewPCG(seed, 3)), map[string]int64{}
	err := WriteFile(path, 1+rows, func(line []byte, row int) []byte {
		if row == 0 {
			return append(line, "id,city,amount,note\n"...)
		}
		city, amount := "city"+strconv.Itoa(rng.IntN(20_000)), rng.Int64N(100_000)
		cents[city] += amount
		return fmt.Appendf(line, "%d,%s,%d.%02d,\"product %d, size %d\"\n",
			row, city, amount/100, amount%100, rng.IntN(500), rng.IntN(50))
	})
	return CheckTotals(cents, 100), err
}

// WriteFiles writes files of up to 8 KiB, a hundred to a directory.
func WriteFiles(root string, n int, seed uint64) (Check, error) {
	rng := rand.New(rand.NewPCG(seed, 4))
	for i := range n {
		data := make([]byte, 1+rng.IntN(8<<10))
		for j := range data {
			data[j] = byte('a' + rng.IntN(26))
		}
		if err := WriteNested(filepath.Join(root, strconv.Itoa(i/100), strconv.Itoa(i)), data); err != nil {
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
