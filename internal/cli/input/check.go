package input

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/pathcheck"
	"github.com/meshnode/meshnode/internal/cli/render"
	"github.com/meshnode/meshnode/internal/cli/resolve"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/node"
)

// IsStored reports whether an input is a CID or a path in the shared tree.
func IsStored(in string) bool { return localapi.IsCID(in) || strings.HasPrefix(in, node.TreePrefix) }

// Check returns an error if in names a local path that does not exist. The node resolves CIDs
// and paths in the shared tree.
func Check(in string) error {
	if in == Stdin || IsStored(in) {
		return nil
	}
	err := pathcheck.Exists(in)
	if id, is := resolve.CIDWithPath(in); is && err != nil {
		return resolve.PathError(in, id)
	}
	if errors.Is(err, fs.ErrNotExist) && strings.HasPrefix(in, "/") {
		return clierr.WithHint(err, "this is a local path; for the shared tree, write "+render.ShellQuote(node.TreePrefix+in))
	}
	return err
}

// CheckEncoding rejects local files with a UTF-16 or UTF-32 byte-order mark. Like their Unix
// namesakes, sort and join work on bytes and would split such lines within a character.
func CheckEncoding(inputs []string) error {
	for _, in := range inputs {
		if in == Stdin || IsStored(in) {
			continue
		}
		if real, err := filepath.EvalSymlinks(in); err == nil {
			in = real
		}
		err := filepath.WalkDir(in, func(path string, e fs.DirEntry, err error) error {
			if err != nil || !e.Type().IsRegular() || !isWide(path) {
				return nil // the import reports unreadable files
			}
			return clierr.WithHint(fmt.Errorf("%s is UTF-16 or UTF-32 text, which cannot be compared as bytes", path),
				"convert it first: iconv -f UTF-16 -t UTF-8 "+render.ShellQuote(path))
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// isWide reports whether a file begins with a byte-order mark of UTF-16 or UTF-32.
func isWide(path string) bool {
	mark := string(readHead(path, 4))
	return strings.HasPrefix(mark, "\xff\xfe") || strings.HasPrefix(mark, "\xfe\xff") || mark == "\x00\x00\xfe\xff"
}

// wasmMagic begins every WebAssembly module.
const wasmMagic = "\x00asm"

// CheckProgram checks that a program's file exists and matches its extension.
func CheckProgram(p *node.ProgramSpec) error {
	if p == nil || p.Path == "" {
		return nil
	}
	if err := pathcheck.IsFile(p.Path); err != nil {
		return err
	}
	if !strings.HasSuffix(p.Path, ".wasm") {
		return nil
	}
	f, err := os.Open(p.Path)
	if err != nil {
		return err
	}
	defer f.Close()
	magic := make([]byte, len(wasmMagic))
	if n, _ := io.ReadFull(f, magic); string(magic[:n]) != wasmMagic {
		return clierr.WithHint(fmt.Errorf("%s is not a WebAssembly module", p.Path),
			"build one with: GOOS=wasip1 GOARCH=wasm go build -o x.wasm; or pass the .go file itself")
	}
	return nil
}
