package demo

import (
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"

	"github.com/meshnode/meshnode/internal/base/cause"
)

const (
	// The generated input grows with the number of cores, so that on a fast machine the job still
	// lasts long enough for nodes to be killed in the middle of it.
	filesPerCore, minFiles, maxFiles = 50, 100, 400
	fileSize                         = 256 << 10
	vocabularySize                   = 20_000
	wordsPerLine                     = 12

	// An input is cut into about tasksPerNode splits for each node, of a size within these bounds.
	tasksPerNode       = 2
	minSplit, maxSplit = 64 << 10, 1 << 20
)

// input is the directory whose words are counted.
type input struct {
	dir   string
	files []string
	size  int64
}

// readInput lists the regular files below dir.
func readInput(dir string) (*input, error) {
	const hint = "use a directory with a few megabytes of text, or omit --in"
	if info, err := os.Stat(dir); err != nil {
		return nil, cause.WithHint(fmt.Errorf("%s: no such directory", dir), hint)
	} else if !info.IsDir() {
		return nil, cause.WithHint(fmt.Errorf("%s is not a directory", dir), hint)
	}
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	in := &input{dir: dir}
	// The separator makes the walk follow dir if it is a link, as the job does.
	return in, filepath.WalkDir(dir+string(filepath.Separator), func(path string, e fs.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() {
			return err
		}
		info, err := e.Info()
		if err == nil {
			in.files = append(in.files, path)
			in.size += info.Size()
		}
		return err
	})
}

// split returns the input size of one map task.
func (in *input) split(nodes int) int64 {
	return min(max(in.size/int64(tasksPerNode*nodes), minSplit), maxSplit)
}

// generateInput creates dir and fills it with text, in which the frequencies of words follow Zipf's
// law as they do in natural languages. The text depends only on the number of cores.
func generateInput(dir string, cores int) (*input, error) {
	if err := os.Mkdir(dir, 0o700); err != nil {
		return nil, err
	}
	words := vocabulary()
	rank := rand.NewZipf(rand.New(rand.NewPCG(1, 2)), 1.1, 2, vocabularySize-1)
	text := make([]byte, 0, fileSize)
	for i := range min(max(cores*filesPerCore, minFiles), maxFiles) {
		text = text[:0]
		for n := 1; ; n++ {
			word := words[rank.Uint64()]
			if len(text)+len(word) >= fileSize {
				break
			}
			text = append(append(text, word...), ' ')
			if n%wordsPerLine == 0 {
				text[len(text)-1] = '\n'
			}
		}
		for len(text) < fileSize {
			text = append(text, '\n')
		}
		if err := os.WriteFile(filepath.Join(dir, fmt.Sprintf("%03d.txt", i)), text, 0o600); err != nil {
			return nil, err
		}
	}
	return readInput(dir)
}

// vocabulary returns words from the most frequent to the rarest: common English ones, and then
// invented ones.
func vocabulary() []string {
	words := strings.Fields("the of and to a in is that it was for on are as with they at be this from have or by one")
	const consonants, vowels = "bdfgklmnprstvz", "aeiou"
	const syllables = len(consonants) * len(vowels)
	for i := syllables; len(words) < vocabularySize; i++ {
		var word []byte
		for n := i; n > 0; n /= syllables {
			word = append(word, consonants[n%len(consonants)], vowels[n%syllables/len(consonants)])
		}
		words = append(words, string(word))
	}
	return words
}
