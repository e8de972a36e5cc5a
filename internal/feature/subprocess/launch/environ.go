package launch

import (
	"io"
	"os"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/meshnode/meshnode/internal/base/stream"
	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// maxLocaleScan is how much input is scanned before a command starts. It exceeds the size of a
// split, unless a single file makes the split larger.
const maxLocaleScan = 64 << 20

// scanBuffer is how much is read at once.
const scanBuffer = 64 << 10

const localeNote = "meshnode: the input is not UTF-8, so the command runs with LANG=C, in which each byte is a character\n"

// chooseLocale sets LANG=C for a command whose input is not valid UTF-8. In the default locale,
// C.UTF-8, tools such as grep silently skip invalid lines. It returns the environment, a reader
// that replays the scanned input, and a function that releases that reader.
func chooseLocale(l *task.Launch, env []string, in io.Reader) ([]string, io.Reader, func(), error) {
	if l.Program.Kind != protocol.Exec || !l.IsStreaming() || setsAny(env, "LANG", "LC_ALL", "LC_CTYPE") {
		return env, in, func() {}, nil
	}
	kept := l.Spill()
	valid, binary, err := scanUTF8(in, kept)
	again, failed := kept.Reader()
	if failed != nil {
		kept.Close()
		return env, in, nil, failed
	}
	if !valid {
		env = append(env[:len(env):len(env)], "LANG=C")
		if !binary {
			_, _ = l.Log().Write([]byte(localeNote)) // never fails
		}
	}
	if err != nil {
		in = stream.Fail(err)
	}
	return env, io.MultiReader(again, in), kept.Close, nil
}

// scanUTF8 copies in to kept until it finds invalid UTF-8 or has read maxLocaleScan bytes. It
// reports whether the input is valid and, if not, whether it is binary.
func scanUTF8(in io.Reader, kept io.Writer) (valid, binary bool, err error) {
	buf := make([]byte, scanBuffer)
	begun := 0 // bytes of an incomplete character from the previous read
	for read := 0; read < maxLocaleScan; {
		n, err := in.Read(buf[begun:])
		if _, err := kept.Write(buf[begun : begun+n]); err != nil {
			return true, false, err
		}
		text := buf[:begun+n]
		whole := storage.WholeLetters(text)
		if err == io.EOF { // io.EOF is never wrapped
			whole = text
		}
		if !utf8.Valid(whole) {
			return false, storage.IsBinary(text), nil
		}
		if err == io.EOF {
			return true, false, nil
		}
		if err != nil {
			return true, false, err
		}
		begun = copy(buf, text[len(whole):])
		read += n
	}
	return true, false, nil
}

// WithHome adds the node user's HOME to env, unless env sets it. The command's working directory
// remains private to the task.
func WithHome(env []string) []string {
	if home, err := os.UserHomeDir(); err == nil && !setsAny(env, "HOME") {
		return append(slices.Clip(env), "HOME="+home)
	}
	return env
}

// setsAny reports whether env sets any of the variables.
func setsAny(env []string, variables ...string) bool {
	return slices.ContainsFunc(env, func(e string) bool {
		name, _, _ := strings.Cut(e, "=")
		return slices.Contains(variables, name)
	})
}
