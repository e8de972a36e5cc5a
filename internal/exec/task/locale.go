package task

import (
	"io"
	"unicode/utf8"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// looked is how much of its input is looked at before a command begins: more than a
// split has, unless one file makes it larger.
const looked = 64 << 20

const localeNote = "meshnode: the input is not UTF-8, so the command runs with LANG=C, in which each byte is a letter\n"

// localized has a command take all letters that it will read. In the locale of all
// others, C.UTF-8, grep and its like leave out lines that are not UTF-8, and say
// nothing. So what it reads is looked at first; the reader gives that again. Close
// ends it.
func (t *running) localized(p *protocol.Program, env []string, in io.Reader) ([]string, io.Reader, func(), error) {
	if p.Kind != protocol.Exec || !t.isStreaming(p) || names(env, "LANG", "LC_ALL", "LC_CTYPE") {
		return env, in, func() {}, nil
	}
	kept := &overflow{dir: t.r.scratch, memory: t.sortMemory()}
	valid, binary, err := look(in, kept)
	again, failed := kept.reader()
	if failed != nil {
		kept.close()
		return env, in, nil, failed
	}
	if !valid {
		env = append(env[:len(env):len(env)], "LANG=C")
		if !binary {
			_, _ = t.log.Write([]byte(localeNote)) // it never fails
		}
	}
	if err != nil {
		in = failing{err}
	}
	return env, io.MultiReader(again, in), kept.close, nil
}

// look copies in to kept until it knows that it is not UTF-8, but no more than looked.
// It says whether it is, or else whether it is no text at all.
func look(in io.Reader, kept io.Writer) (valid, binary bool, err error) {
	buf := make([]byte, programBuffer)
	begun := 0 // bytes of a letter that was cut
	for read := 0; read < looked; {
		n, err := in.Read(buf[begun:])
		if _, err := kept.Write(buf[begun : begun+n]); err != nil {
			return true, false, err
		}
		text := buf[:begun+n]
		whole := storage.WholeLetters(text)
		if err == io.EOF { // readers end with io.EOF itself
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
