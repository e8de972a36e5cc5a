package command

import (
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/base/filetree"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/feature/sandbox/pathset"
)

// Without a sandbox, and below a path of --sandbox-write, a command can write to its node's own directories. Those
// are too large to search, so only the absolute paths that the command spells out are compared before and after.

const (
	// maxNamedPaths bounds the paths that are compared for one command.
	maxNamedPaths = 64
	// maxScriptText bounds the bytes of a script that are searched for paths.
	maxScriptText = 64 << 10
)

// absoluteWord matches an absolute path in shell code, and the redirection before it, if any.
var absoluteWord = regexp.MustCompile(`(?:(>)\s*|^|[\s=])(?:'(/[^'\n]*)'|"?(/[^\s"'<>|&;()]*))`)

// namedFile is a path on the node that a command may write. Other processes may change an existing file meanwhile,
// so that counts only if the command redirects its output there.
type namedFile struct {
	path   string
	before filetree.Stamp // zero if it was missing
}

// namedNodeFiles returns the paths on the node that a command names and may write, as they are before it starts.
func (h *handler) namedNodeFiles(t *task, e *shellcmd.Command) (named []namedFile) {
	if t.Image != nil || filepath.IsAbs(e.Dir) { // with --workdir, the user means the node's files
		return nil
	}
	text := e.Command + h.scriptText(t, e)
	if !strings.Contains(text, "/") {
		return nil
	}
	isRedirected := map[string]bool{}
	var paths []string
	for _, match := range absoluteWord.FindAllStringSubmatch(text, maxNamedPaths) {
		name := path.Clean(match[2] + match[3])
		isRedirected[name] = isRedirected[name] || match[1] != ""
		if t.writesToNode(name) && !slices.Contains(paths, name) {
			paths = append(paths, name)
		}
	}
	if len(paths) == 0 {
		return nil
	}
	_ = h.asCommand(t, func() error { // starting the command reports an error
		for _, name := range paths {
			if info, err := os.Lstat(name); err != nil {
				named = append(named, namedFile{path: name})
			} else if isRedirected[name] && info.Mode().IsRegular() {
				named = append(named, namedFile{name, filetree.StampOf(info)})
			}
		}
		return nil
	})
	return named
}

// scriptText returns the start of the file that a script's command runs, as in "./job.sh" or "sh job.sh", or "".
func (h *handler) scriptText(t *task, e *shellcmd.Command) string {
	if !t.isScript() {
		return ""
	}
	for word := range strings.FieldsSeq(shellcmd.WithoutShims(e.Command)) {
		name := path.Join(e.WorkDir(), word)
		if text, isInput := h.dir.Head(name, maxScriptText); isInput {
			if !strings.HasPrefix(text, "#!") && path.Ext(name) != ".sh" {
				return ""
			}
			return "\n" + text
		}
	}
	return ""
}

// writesToNode reports whether a command's write to a clean, absolute path would stay on its node.
func (t *task) writesToNode(name string) bool {
	for _, p := range t.layout.Places {
		if pathset.Within(name, p.Path) {
			return false
		}
	}
	if t.Sandbox != nil {
		return pathset.WithinAny(name, t.Sandbox.Write)
	}
	return !pathset.WithinAny(name, []string{"/dev", "/proc", "/sys"}) || pathset.Within(name, "/dev/shm")
}

// noteNodeFiles records in end which of the named paths the command has written.
func (h *handler) noteNodeFiles(t *task, named []namedFile, end *shellcmd.Outcome) {
	if len(named) == 0 {
		return
	}
	_ = h.asCommand(t, func() error { // the command has run in this sandbox, so it can be entered
		for _, f := range named {
			if len(end.OnNode) == maxEffects || !f.isWritten() {
				continue
			}
			if origin := shellcmd.MarkOrigin(f.path); origin != nil {
				end.OnNode = append(end.OnNode, shellcmd.NodeFile{Path: strings.ToValidUTF8(f.path, "?"), Origin: *origin})
			}
		}
		return nil
	})
}

// isWritten reports whether the path is now a new directory with entries, or a new version of a file.
func (f namedFile) isWritten() bool {
	info, err := os.Lstat(f.path)
	if err != nil {
		return false
	}
	if info.IsDir() {
		entries, _ := os.ReadDir(f.path) // one that cannot be read is no result
		return len(entries) > 0
	}
	return info.Mode().IsRegular() && filetree.StampOf(info) != f.before
}
