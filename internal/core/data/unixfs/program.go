package unixfs

import (
	"strings"

	"github.com/meshnode/meshnode/internal/base/disk"
)

// IsProgram reports whether the file at path starts like a script or an ELF executable. See
// storage.IsProgram for details.
func IsProgram(path string) bool {
	head, _ := disk.ReadHead(path, magicLen) // an unreadable file is not a program
	return isProgram(head)
}

// magicLen is the number of bytes that isProgram needs.
const magicLen = 4

func isProgram(head []byte) bool {
	begins := string(head)
	return strings.HasPrefix(begins, "#!") || begins == "\x7fELF"
}
