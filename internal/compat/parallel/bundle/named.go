package bundle

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/merge"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/base/shellword"
	"github.com/meshnode/meshnode/internal/core/data/credfile"
	"github.com/meshnode/meshnode/internal/core/data/fileset"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/frontend/named"
	"github.com/meshnode/meshnode/internal/frontend/project"
)

// A command gets the paths that its text names; see package named. They are sent like Rules.Implied, within limits.

// Limits on the files that a job sends although the user has not named them with a flag or as arguments.
const (
	MaxUnaskedBytes = 1 << 30
	MaxUnaskedFiles = 20_000
)

// allowance counts the distinct files that are sent because commands name them.
type allowance struct {
	seen  map[string]bool
	bytes int64
}

// errTooMuch means that an allowance is used up.
var errTooMuch = errors.New("too many files")

// take counts an entry. A nil allowance has no limit.
func (a *allowance) take(e entry) error {
	if a == nil || a.seen[e.local] {
		return nil
	}
	a.seen[e.local] = true
	if e.link == "" && !e.info.IsDir() {
		a.bytes += e.info.Size()
	}
	if a.bytes > MaxUnaskedBytes || len(a.seen) > MaxUnaskedFiles {
		return errTooMuch
	}
	return nil
}

// CheckNamed fails if the paths that a command names cannot be sent. It reads no contents, so a caller can check all
// commands before it packs any.
func (b *Bundle) CheckNamed(l *Layout) error {
	if len(l.Paths.Inputs) == 0 {
		return nil
	}
	list := b.newListing("", fileset.MaxEntries)
	list.skipped = func(string, fs.FileMode) {}
	list.warn = func(string, string) {}
	for _, p := range slices.Concat(l.Args, l.Extra) {
		if !project.Leaves(p.Remote) {
			list.entries[list.name(p.Remote)] = entry{local: p.Local}
		}
	}
	return b.addNamed(list, l.Paths.Inputs)
}

// addNamed adds the inputs that neither the listing nor the shared files have yet.
func (b *Bundle) addNamed(list *listing, inputs []named.Input) error {
	list.allowance = &b.allowance
	defer func() { list.allowance = nil }()

	for _, in := range inputs {
		if in.LosesWrite && !b.rules.Project { // a project has its links
			err := fmt.Errorf("the command writes through the link %s and then drops it, so that write would be lost", shellword.Quote(in.Path))
			return cause.WithHint(err, "write to the link's target, or add --project")
		}
		isShared := b.shared != nil && b.shared.provides(in.Path)
		if list.provides(in.Path) || isShared || b.isChosen(in.Path) {
			continue
		}
		err := b.addInput(list, in)
		if errors.Is(err, errTooMuch) {
			err = fmt.Errorf("with %s, the paths that the job names have more than %s or %d files, which is too much to send unasked",
				shellword.Quote(in.Path), quantity.FormatBytes(MaxUnaskedBytes), MaxUnaskedFiles)
			return cause.WithHint(err, "send them with --file PATH, or list those that it does not need in "+project.IgnoreFile)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// provides reports whether a listing has a path from the working directory, or a link that leads to it.
func (l *listing) provides(remote string) bool {
	e := l.entries[l.name(remote)]
	return e.local != "" || e.stored != nil || l.isBehindLink(l.name(remote))
}

// isChosen reports whether the user has decided with --file what a task has at a path.
func (b *Bundle) isChosen(remote string) bool { return b.chosen[remote] }

// choose records that a path from the working directory is sent because of --file. That settles its parents too.
func (b *Bundle) choose(remote string) {
	remote = path.Clean(remote)
	b.chosen[remote] = true
	if !project.Leaves(remote) {
		for dir := range merge.Parents(remote) {
			b.chosen[dir] = true
		}
	}
}

// addInput adds one of those inputs, unless the user has excluded it. It fails if the command needs what must not travel.
func (b *Bundle) addInput(list *listing, in named.Input) error {
	info, err := os.Stat(in.Path)
	if err != nil {
		return err
	}
	rules, err := rulesFor(in.Path, info.IsDir())
	if rules == nil || err != nil {
		return err
	}

	isHistory := path.Base(in.Path) == project.GitDir
	isReplacedBySecrets := b.rules.HasSecrets && credfile.IsDotenv(path.Base(in.Path))
	switch reason := reasonToWithhold(in.Path, info); {
	case isHistory && in.Optional, isReplacedBySecrets, project.InBackups(in.Path):
		return nil
	case isHistory:
		return cause.WithHint(errors.New("the command runs git, and every member could read the repository's history"),
			"send it with --project=all, or with --file "+shellword.Quote(in.Path))
	case reason != "":
		return cause.WithHint(fmt.Errorf("the command names %s, which %s, and every member could read it", in.Path, reason),
			"send it with --file "+shellword.Quote(in.Path)+", or pass its values with --secret")
	case in.Path != ".":
		return list.add(Path{in.Path, in.Path}, rules)
	case project.HoldsHome(b.dir):
		return cause.WithHint(errors.New("the command names the working directory, which is your whole home"), "run it in another directory")
	}
	return list.addChildren(list.name("."), entry{local: ".", info: info, implied: rules}, ".")
}

// dirsFor returns the directories that must exist for a command. One outside the working directory counts only if the
// changes there come back.
func (b *Bundle) dirsFor(l *Layout) (dirs []Path) {
	for _, dir := range l.Paths.Dirs {
		if !project.Leaves(dir) || b.rules.Choice == shellcmd.Unasked {
			dirs = append(dirs, Path{dir, dir})
		}
	}
	return dirs
}

// namedDirs returns those directories that a command would otherwise lack.
func (b *Bundle) namedDirs(l *Layout, list *listing) (dirs []shellcmd.File) {
	for _, p := range b.dirsFor(l) {
		name := list.name(p.Remote)
		_, isListed := list.entries[name]
		isShared := b.shared != nil && b.shared.provides(p.Remote)
		if !isListed && !isShared && list.canHold(name) {
			list.entries[name] = entry{}
			dirs = append(dirs, shellcmd.File{Name: name, Folder: true})
		}
	}
	return dirs
}

// canHold reports whether a name is in the task's directory, and does not lead to the working directory.
func (l *listing) canHold(name string) bool {
	return shellcmd.Inside(name) && !shellcmd.IsWithin(l.dir, name)
}

// namesInTask returns what a command's text names, with the outputs by their names in the task's directory.
func namesInTask(n shellcmd.Named, list *listing) shellcmd.Named {
	rename := func(paths []string) (names []string) {
		for _, p := range paths {
			if name := list.name(p); list.canHold(name) {
				names = append(names, strings.ToValidUTF8(name, "?"))
			}
		}
		return names
	}
	n.Outputs = rename(n.Outputs)
	n.Appends = rename(n.Appends)
	n.Gathers = rename(n.Gathers)
	return n
}
