package pipeline

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/filetree"
	"github.com/meshnode/meshnode/internal/base/merge"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/base/shellword"
	"github.com/meshnode/meshnode/internal/compat/parallel/bundle"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/frontend/dirrecord"
	"github.com/meshnode/meshnode/internal/frontend/localset"
	"github.com/meshnode/meshnode/internal/frontend/named"
	"github.com/meshnode/meshnode/internal/frontend/project"
	"github.com/meshnode/meshnode/internal/frontend/sent"
	"github.com/meshnode/meshnode/protocol"
)

// retryFiles decides which files a retry gets. Names start at the commands' working directory.
//
//   - The directory that has submitted the job sends what the same submission would send now; see retry_current.go.
//   - Elsewhere the job keeps its stored files, unless that would mix old and new code; see retry_stored.go.
//   - In both cases, a directory that the user names is replaced as a whole.
//   - What the user has only fetched from the job is no change of the user's; see retry_fetched.go.
type retryFiles struct {
	spec     *api.RetrySpec // has the files that the user has named
	dirs     []string       // the local directories that the user has named
	attempts []protocol.CID // the job and those that it retries, newest first
	stored   sent.Shared
	warn     func(string)

	record    dirrecord.Dir
	selection *dirrecord.Selection // nil unless the working directory has submitted the job
	sent      dirrecord.Inputs     // what it has sent then
	fetched   dirrecord.Versions   // by key; see findFetched

	shared  map[string]bundle.Listed // the entries to send for all commands
	own     map[string]bundle.Listed // the files of single commands that are new or have changed
	ownDirs []string
	paths   *named.Paths    // what the script names now, or nil
	kept    map[string]bool // the stored entries that stay although they are not sent, with all below them
	removed []string
	inputs  dirrecord.Inputs // the new value of sent
}

func newRetryFiles(attempts []protocol.CID, spec *api.RetrySpec, dirs []string, notify func(Notice)) *retryFiles {
	f := &retryFiles{
		spec: spec, dirs: dirs, attempts: attempts,
		record: dirrecord.Of("."),
		shared: map[string]bundle.Listed{},
		own:    map[string]bundle.Listed{},
		kept:   map[string]bool{},
		inputs: dirrecord.Inputs{},
	}
	f.selection, f.sent = f.record.Selection(attempts)
	maps.Copy(f.inputs, f.sent)

	isReported := map[string]bool{} // a path may be listed several times
	f.warn = func(text string) {
		if !isReported[text] {
			isReported[text] = true
			notify(FileWarning(text))
		}
	}
	return f
}

// list decides what to send and what to remove. It needs f.stored.
func (f *retryFiles) list() error {
	f.findFetched()
	list := f.listElsewhere
	if f.selection != nil {
		list = f.listCurrent
	}
	if err := list(); err != nil {
		return err
	}

	for _, name := range f.removed {
		delete(f.inputs, f.record.Key(name))
	}
	for _, listed := range []map[string]bundle.Listed{f.shared, f.own} {
		for _, e := range listed {
			if !e.IsDir() && !isInRepository(e.Local) {
				input := dirrecord.InputOf(e.Info)
				input.IsLink = e.IsLink
				f.inputs[f.record.Key(e.Local)] = input
			}
		}
	}
	return nil
}

// isInRepository reports whether a path is among those that Git changes even when it only reads.
func isInRepository(name string) bool { return strings.Contains("/"+name, "/"+project.GitDir+"/") }

// named returns the files that the user has named, including the script.
func (f *retryFiles) named() []api.Replacement {
	if f.spec.Script == nil {
		return f.spec.Files
	}
	return append(slices.Clip(f.spec.Files), *f.spec.Script)
}

// addDir adds a local directory that the user has named. A project still leaves out .git, and what it never sends.
func (f *retryFiles) addDir(dir string) error {
	local, _ := bundle.Marked(dir)
	rules, err := bundle.RulesOf(dirrecord.SharedFiles{Base: []string{local}}, nil)
	if err != nil {
		return err
	}
	warn, omits := f.warn, func(string) bool { return false }
	if f.stored.IsProject {
		warn = func(string) {} // a project names what it has left out if the job fails
		if omits, err = project.NeverSent(); err != nil {
			return err
		}
	}
	listed, err := rules.ListShared(warn)
	if err != nil {
		return fmt.Errorf("--file %s: %w", dir, err)
	}

	isOmitted := map[string]bool{}
	for _, name := range slices.Sorted(maps.Keys(listed)) { // parents first
		e := listed[name]
		isWithheld := f.stored.IsProject && (path.Base(name) == project.GitDir || omits(e.Local))
		isOmitted[name] = isOmitted[path.Dir(name)] || isWithheld && name != taskName(dir)
		if _, isListed := f.shared[name]; !isListed && !isOmitted[name] {
			f.shared[name] = e
		}
	}
	return nil
}

// isInAny reports whether a name is one of some directories, or below one.
func isInAny(name string, dirs []string) bool {
	return slices.ContainsFunc(dirs, func(dir string) bool {
		if dir == "." {
			return filepath.IsLocal(name)
		}
		return name == dir || strings.HasPrefix(name, dir+"/")
	})
}

func (f *retryFiles) dirNames() (names []string) {
	for _, dir := range f.dirs {
		names = append(names, taskName(dir))
	}
	return names
}

// findRemoved lists the stored entries that are neither sent nor kept, and that may go. A directory stays for the
// sake of its entries.
func (f *retryFiles) findRemoved(mayGo func(name string) bool) {
	stays := map[string]bool{}
	keep := func(name string) {
		stays[name] = true
		for dir := range merge.Parents(name) {
			stays[dir] = true
		}
	}
	for name := range f.shared {
		keep(name)
	}
	for name := range f.stored.Files {
		if f.isKept(name) || !mayGo(name) {
			keep(name)
		}
	}
	for name := range f.stored.Files {
		if !stays[name] {
			f.removed = append(f.removed, name)
		}
	}
}

func (f *retryFiles) isKept(name string) bool {
	for dir := range merge.Parents(name) {
		if f.kept[dir] {
			return true
		}
	}
	return f.kept[name]
}

// store uploads the files, and describes them. It returns nil if the job keeps all that the user has not named.
func (f *retryFiles) store(to localset.Node) (c *api.CurrentFiles, err error) {
	if f.selection == nil && len(f.dirs) == 0 {
		return nil, nil
	}
	depth := 0
	for _, name := range slices.Concat(slices.Collect(maps.Keys(f.shared)), slices.Collect(maps.Keys(f.own))) {
		depth = max(depth, strings.Count("/"+name, "/.."))
	}
	c = &api.CurrentFiles{
		Dir:     path.Clean(strings.Repeat(".meshnode-parent/", depth)), // it has room for the names that start with ".."
		OwnDirs: asBytes(f.ownDirs), Removed: asBytes(f.removed), Named: asBytes(f.dirNames()),
	}
	if f.paths != nil {
		c.Paths = protocol.Encode(f.paths.Named)
	}
	if c.Comparison, err = f.compareWithDependencies(); err != nil {
		return nil, err
	}

	sender := localset.Sender{Node: to}
	sender.Index = filetree.OpenIndex("files of " + f.record.Path(".")) // that of the submission
	defer sender.Index.Save()
	if c.Shared, err = sendSet(&sender, f.shared, c.Dir); err != nil {
		return nil, err
	}
	c.Own, err = sendSet(&sender, f.own, c.Dir)
	return c, err
}

func asBytes(names []string) (all [][]byte) {
	for _, name := range names {
		all = append(all, []byte(name))
	}
	return all
}

// sendSet stores entries as a file set whose working directory is dir. It returns the zero CID for none.
func sendSet(sender *localset.Sender, entries map[string]bundle.Listed, dir string) (protocol.CID, error) {
	byName := map[string]localset.File{}
	for name, e := range entries {
		if name == "." || path.Base(name) == ".." {
			continue
		}
		inSet, file := path.Join(dir, name), e.File
		file.Describe = func(info fs.FileInfo) shellcmd.File {
			described := e.Describe(info)
			described.Name = inSet
			return described
		}
		byName[inSet] = file
	}
	if len(byName) == 0 {
		return "", nil
	}

	var files []localset.File
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		files = append(files, byName[name])
	}
	return sender.Send(files)
}

// note adds a retry to the record of the working directory.
func (f *retryFiles) note(retried api.Retried, follows dirrecord.Follows) {
	for _, r := range f.named() {
		if info, err := os.Stat(r.Path); err == nil && f.sent != nil {
			f.inputs[f.record.Key(r.Path)] = dirrecord.InputOf(info)
		}
	}
	if f.selection == nil && f.sent == nil { // the directory's files are not those of the job
		f.inputs = nil
	}
	f.record.NoteSent(retried.Job, follows, f.inputs)
	if f.selection != nil {
		f.record.NoteSelection(retried.Job, f.nextSelection(retried.Script))
	}
}

// maxNamedFiles bounds the files that an error of a retry names.
const maxNamedFiles = 8

func joinNames(names []string) string {
	quoted := make([]string, len(names))
	for i, name := range slices.Sorted(slices.Values(names)) {
		quoted[i] = shellword.Quote(name)
	}
	return quantity.JoinUpTo(quoted, ", ", maxNamedFiles)
}

// compareWithDependencies is like the comparison of a new job with what the directory has fetched from its dependencies.
func (f *retryFiles) compareWithDependencies() (*api.FileComparison, error) {
	after := f.dependencies()
	if f.selection == nil || len(after) == 0 {
		return nil, nil
	}
	named := slices.Concat(f.selection.Shared.Base, f.selection.Added)
	for _, r := range f.named() {
		named = append(named, r.Path)
	}
	c := f.record.Compare(after, f.inputs, named)
	for _, err := range []error{c.Overrides.Check(), c.Fetched.Check()} {
		if err != nil {
			return nil, cause.WithHint(err, "move the fetched files out of the directory, or retry the job from another to run its stored files")
		}
	}
	return &api.FileComparison{Overrides: c.Overrides, Fetched: c.Fetched}, nil
}

// dependencies returns the jobs that the retry waits for, as far as the directory knows them.
func (f *retryFiles) dependencies() []protocol.CID {
	if len(f.spec.After) > 0 {
		return f.spec.After
	}
	return f.record.After(f.attempts)
}
