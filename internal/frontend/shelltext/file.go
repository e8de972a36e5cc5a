package shelltext

import (
	"bytes"
	"os"
	"path"
	"regexp"
	"slices"

	"github.com/meshnode/meshnode/internal/sys/disk"
)

// maxCode is how much of a script is read.
const maxCode = 1 << 20

var shellLine = regexp.MustCompile(`^#!.*[/ ](ba|da|k|z)?sh\b`)

// ReadFile returns the text of a local shell script, or "" for any other file.
func ReadFile(local string) string {
	if info, err := os.Stat(local); err != nil || !info.Mode().IsRegular() {
		return ""
	}
	text, _ := disk.ReadHead(local, maxCode) // an unreadable file mentions nothing
	isShell := shellLine.Match(text)
	if !bytes.HasPrefix(text, []byte("#!")) {
		isShell = !slices.Contains([]string{".py", ".R", ".jl"}, path.Ext(local)) && bytes.IndexByte(text, 0) < 0
	}
	if !isShell {
		return ""
	}
	return string(text)
}
