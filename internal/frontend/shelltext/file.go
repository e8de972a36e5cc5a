package shelltext

import (
	"bufio"
	"bytes"
	"io"
	"os"
	"path"
	"regexp"
	"slices"
)

const (
	// maxCode is how much of a script is read.
	maxCode = 1 << 20
	// sniffSize is how much of a file is read first. It rules out nearly all binary files.
	sniffSize = 2 << 10
)

var shellLine = regexp.MustCompile(`^#!.*[/ ](ba|da|k|z)?sh\b`)

// ReadFile returns the text of a local shell script, or "" for any other file.
func ReadFile(local string) string {
	if info, err := os.Stat(local); err != nil || !info.Mode().IsRegular() {
		return ""
	}
	f, err := os.Open(local)
	if err != nil {
		return "" // an unreadable file mentions nothing
	}
	defer f.Close()

	r := bufio.NewReaderSize(f, sniffSize)
	if head, _ := r.Peek(sniffSize); !isShell(local, head) {
		return ""
	}
	text, _ := io.ReadAll(io.LimitReader(r, maxCode))
	if !isShell(local, text) {
		return ""
	}
	return string(text)
}

// isShell reports whether a file that begins with text can be a shell script.
func isShell(name string, text []byte) bool {
	if bytes.HasPrefix(text, []byte("#!")) {
		return shellLine.Match(text)
	}
	otherLanguage := slices.Contains([]string{".py", ".R", ".jl"}, path.Ext(name))
	return !otherLanguage && bytes.IndexByte(text, 0) < 0
}
