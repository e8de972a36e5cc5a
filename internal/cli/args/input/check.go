package input

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/internal/base/localfile"
	"github.com/meshnode/meshnode/internal/base/location"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/base/shellword"
	"github.com/meshnode/meshnode/internal/cli/args/pathcheck"
	"github.com/meshnode/meshnode/internal/cli/args/resolve"
	"github.com/meshnode/meshnode/internal/core/data/credfile"
	"github.com/meshnode/meshnode/internal/core/data/meshfs/treewalk"
	"github.com/meshnode/meshnode/internal/server/localapi"
)

// IsStored reports whether an input is a CID or a path in the shared tree.
func IsStored(in string) bool { return localapi.IsCID(in) || strings.HasPrefix(in, api.TreePrefix) }

// Check returns an error if in names a local path that does not exist. The node resolves CIDs
// and paths in the shared tree.
func Check(in string) error {
	if in == Stdin || IsStored(in) || location.IsRemote(in) {
		return nil
	}
	err := pathcheck.Exists(in)
	if id, is := resolve.CIDWithPath(in); is && err != nil {
		return resolve.PathError(in, id)
	}
	if errors.Is(err, fs.ErrNotExist) && strings.HasPrefix(in, "/") {
		return cause.WithHint(err, "this is a local path; for the shared tree, write "+shellword.Quote(api.TreePrefix+in))
	}
	return err
}

// RefuseCredentials fails for a credential among several inputs, because a shell may have made them from a pattern.
func RefuseCredentials(inputs []string) error {
	if len(inputs) < 2 {
		return nil
	}
	return credfile.RefuseMatches(inputs)
}

// CheckEncoding rejects local files with a UTF-16 or UTF-32 byte-order mark. Like their Unix
// namesakes, sort and join work on bytes and would split such lines within a character.
func CheckEncoding(inputs []string) error {
	for _, in := range inputs {
		if in == Stdin || IsStored(in) || location.IsRemote(in) {
			continue
		}
		if real, err := filepath.EvalSymlinks(in); err == nil {
			in = real
		}
		err := filepath.WalkDir(in, func(path string, e fs.DirEntry, err error) error {
			if err != nil || !e.Type().IsRegular() || !isWide(readHead(path, markLength)) {
				return nil // the import reports unreadable files
			}
			return wideError(path, path)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func wideError(what, path string) error {
	return cause.WithHint(fmt.Errorf("%s is UTF-16 or UTF-32 text, which cannot be compared as bytes", what),
		"convert it first: iconv -f UTF-16 -t UTF-8 "+shellword.Path(path))
}

// markLength is the length of the longest byte-order mark.
const markLength = 4

// isWide reports whether the first markLength bytes of a file have a byte-order mark of UTF-16 or UTF-32.
func isWide(head []byte) bool {
	mark := string(head)
	return strings.HasPrefix(mark, "\xff\xfe") || strings.HasPrefix(mark, "\xfe\xff") || mark == "\x00\x00\xfe\xff"
}

// wasmMagic begins every WebAssembly module.
const wasmMagic = "\x00asm"

// CheckProgram checks that a program's file exists and matches its extension.
func CheckProgram(p *api.ProgramSpec) error {
	if p == nil || p.Path == "" {
		return nil
	}
	if err := pathcheck.IsFile(p.Path); err != nil {
		return err
	}
	if !strings.HasSuffix(p.Path, ".wasm") {
		return nil
	}
	magic, err := disk.ReadHead(p.Path, int64(len(wasmMagic)))
	if err == nil && string(magic) != wasmMagic {
		return cause.WithHint(fmt.Errorf("%s is not a WebAssembly module", p.Path),
			"build one with: GOOS=wasip1 GOARCH=wasm go build -o x.wasm; or pass the .go file itself")
	}
	return err
}

// WarnWindowsText warns about local files that begin with a UTF-8 byte-order mark or whose first
// line ends with CRLF. A join compares those bytes as part of the first or last field, so keys that
// look equal do not match.
func WarnWindowsText(w io.Writer, inputs []string) {
	for _, in := range inputs {
		head := readHead(in, 64<<10)
		if bytes.HasPrefix(head, []byte("\xef\xbb\xbf")) {
			fmt.Fprintf(w, "warning: %q begins with a byte-order mark, which is part of its first field; dos2unix removes it\n", in)
		}
		if line, _, found := bytes.Cut(head, []byte("\n")); found && bytes.HasSuffix(line, []byte("\r")) {
			fmt.Fprintf(w, "warning: %q has CRLF line ends, and the CR is part of each line's last field; dos2unix removes it\n", in)
		}
	}
}

// readHead returns the first n bytes of a regular file. It returns nil for any other input, which reading
// might consume.
func readHead(path string, n int64) []byte {
	if info, err := os.Stat(path); path == Stdin || err != nil || !info.Mode().IsRegular() {
		return nil
	}
	f, err := os.Open(path)
	if err != nil {
		return nil // the import reports unreadable files
	}
	defer f.Close()
	head, _ := io.ReadAll(io.NewSectionReader(f, 0, n)) // on BSD, /dev/fd/N shares its offset with N
	return head
}

// countLinks counts the symbolic links in local and shared input directories. Jobs skip them: a link's
// target is either read under its own name or is outside the input.
func countLinks(ctx context.Context, tree treewalk.Lister, inputs []string) int {
	n := 0
	for _, in := range inputs {
		if name, shared := strings.CutPrefix(in, api.TreePrefix); shared {
			_, links, _ := treewalk.Glob(ctx, tree, name) // the node reports errors on submission
			n += links
			continue
		}
		if info, err := os.Stat(in); err != nil || !info.IsDir() || localapi.IsCID(in) {
			continue
		}
		_ = filepath.WalkDir(localfile.Clean(in)+string(filepath.Separator), func(_ string, e fs.DirEntry, err error) error {
			if err == nil && e.Type() == fs.ModeSymlink {
				n++
			}
			return nil // the import reports errors
		})
	}
	return n
}

// NoteLinks prints the number of skipped symbolic links.
func NoteLinks(ctx context.Context, tree treewalk.Lister, stderr io.Writer, inputs []*[]string) {
	n := 0
	for _, list := range inputs {
		n += countLinks(ctx, tree, *list)
	}
	if n > 0 {
		fmt.Fprintf(stderr, "meshnode: note: skipped %s in the inputs; each file is read once, under its own name\n", quantity.Count(n, "symbolic link"))
	}
}
