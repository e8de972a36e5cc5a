package pipeline

import (
	"cmp"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/merge"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/base/shellword"
	"github.com/meshnode/meshnode/internal/compat/parallel/bundle"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/frontend/dirrecord"
	"github.com/meshnode/meshnode/internal/frontend/project"
	"github.com/meshnode/meshnode/internal/frontend/script"
)

// listCurrent lists the files of a retry from the directory that has submitted its job.
func (f *retryFiles) listCurrent() error {
	f.carryReplacements()
	rules, err := bundle.RulesOf(f.selection.Shared, new(project.Listing))
	if err != nil {
		return err
	}
	rules.Base = append(rules.Base, f.addedFiles()...)
	if err := f.addShared(rules); err != nil {
		return err
	}
	if err := f.addScripts(rules); err != nil {
		return err
	}
	for _, dir := range slices.Concat(f.selection.Added, f.dirs) {
		if info, err := os.Stat(dir); err == nil && info.IsDir() {
			if err := f.addDir(dir); err != nil {
				return err
			}
		}
	}
	if err := f.addOwn(rules); err != nil {
		return err
	}

	f.keepForeign()
	f.omitFetched()
	f.addOutputDirs()
	f.applyReplacements()
	f.removed = slices.DeleteFunc(f.removed, f.isKept)
	f.findRemoved(func(string) bool { return true })
	return f.checkGrowth()
}

func (f *retryFiles) addShared(rules bundle.Rules) error {
	listed, err := rules.ListShared(f.warn)
	maps.Copy(f.shared, listed)
	return err
}

// addedFiles returns the local files that this retry or an earlier one has named, and that are not those of single
// commands. The user may so add a file that the job lacked.
func (f *retryFiles) addedFiles() (locals []string) {
	candidates := slices.Clone(f.selection.Added)
	for _, r := range f.spec.Files {
		_, wasSent := f.sent[f.record.Key(r.Path)]
		if _, isShared := f.stored.Files[r.Name]; r.Name == path.Clean(r.Path) && (isShared || !wasSent) {
			candidates = append(candidates, r.Name)
		}
	}
	return slices.DeleteFunc(candidates, func(local string) bool { return !isRegular(local) })
}

func isRegular(local string) bool {
	info, err := os.Stat(local)
	return err == nil && info.Mode().IsRegular()
}

// addScripts adds what the job's script needs now, and what the script needs that takes its place.
func (f *retryFiles) addScripts(rules bundle.Rules) error {
	s := f.selection.Script
	if s == nil {
		return nil
	}
	runs := cmp.Or(f.standIn(), s.Words[0])
	isSlurmScript := s.Slurm && !s.IsCommand && isRegular(runs)
	if isSlurmScript && script.Directives(runs) != s.Directives {
		err := fmt.Errorf("the #SBATCH lines of %s have changed, and a retry keeps the job's options", shellword.Quote(runs))
		return cause.WithHint(err, "submit the script again")
	}
	if s.IsCommand || isRegular(s.Words[0]) {
		now, paths, err := script.RulesNow(*s, rules)
		if err == nil {
			f.paths = &paths
			err = f.addShared(now)
		}
		if err != nil {
			return err
		}
	}

	standIn := f.standIn()
	if standIn == "" {
		return nil
	}
	fixed := *s
	fixed.Words = slices.Concat([]string{standIn}, s.Words[1:])
	now, paths, err := script.RulesNow(fixed, rules)
	if err != nil {
		return err
	}
	f.paths = &paths
	listed, err := now.ListShared(f.warn)
	for name, e := range listed {
		_, isListed := f.shared[name]
		if isItself := f.record.Key(e.Local) == f.record.Key(standIn); !isListed && !isItself {
			f.shared[name] = e
		}
	}
	return err
}

// addOutputDirs adds the local directories to which the script writes.
func (f *retryFiles) addOutputDirs() {
	if f.paths == nil {
		return
	}
	for _, dir := range f.paths.Dirs {
		if _, isListed := f.shared[dir]; !isListed && !project.Leaves(dir) && !f.isKept(dir) {
			f.shared[dir] = bundle.EmptyDir()
		}
	}
}

// standIn returns the local script that runs instead of the submitted one, or "".
func (f *retryFiles) standIn() string {
	name := f.stored.Command.Script
	local := f.selection.Replaced[name]
	if s := f.spec.Script; s != nil && f.scriptName() == name {
		local = s.Path
	}
	if name == "" || !isRegular(local) || path.Clean(local) == name {
		return ""
	}
	return local
}

// scriptName returns the file that the user's script replaces, as far as that is known before the node has decided.
func (f *retryFiles) scriptName() string {
	name := f.spec.Script.Name
	if _, isSent := f.stored.Files[name]; isSent || f.stored.Command.Script == "" {
		return name
	}
	return f.stored.Command.Script
}

// carryReplacements decides which replacements of earlier retries still hold. One lasts until the user changes the
// file that it has replaced.
func (f *retryFiles) carryReplacements() {
	maps.DeleteFunc(f.selection.Replaced, func(name, _ string) bool {
		info, err := os.Stat(name)
		before, wasSent := f.sent[f.record.Key(name)]
		return err == nil && wasSent && dirrecord.InputOf(info) != before
	})
	if s := f.spec.Script; s != nil { // by now, a project also has that script under its own name
		for name, local := range f.selection.Replaced {
			if local != "" && f.record.Key(local) == f.record.Key(s.Path) {
				s.Name = name
			}
		}
	}
}

// applyReplacements sends the current version of each file that has taken another's place, or else keeps the stored one.
func (f *retryFiles) applyReplacements() {
	for name, local := range f.selection.Replaced {
		delete(f.shared, name)
		delete(f.own, name)
		f.kept[name] = true
		stored, isShared := f.stored.Files[name]
		info, err := os.Stat(local)
		if !isShared || err != nil || !info.Mode().IsRegular() {
			continue
		}

		e := bundle.Listed{Local: local, Path: local, Info: info}
		e.Describe = func(info fs.FileInfo) shellcmd.File {
			described := shellcmd.Describe("", info)
			if stored.Exec {
				described.Exec = true
				described.Attrs.Perm |= 0o100
			}
			return described
		}
		f.shared[name] = e
	}
}

// keepForeign keeps the job's script, the files that the user replaces, and the files that this directory cannot
// provide: those of the shared tree or of URLs, and those from a path outside it that is gone, such as a temporary one.
func (f *retryFiles) keepForeign() {
	s := f.selection
	f.kept[f.stored.Command.Script] = true
	for _, r := range f.named() {
		f.kept[r.Name] = true
	}
	for _, name := range s.Stored {
		f.kept[name] = true
	}
	for _, local := range slices.Concat(s.Shared.Base, s.Shared.Arguments, s.Added) {
		if f.isGoneOutside(local) {
			_, name := bundle.Marked(local)
			f.kept[name] = true
			f.kept[project.FromDir(f.record.Path("."), local)] = true // its name in a project
		}
	}
}

func (f *retryFiles) isGoneOutside(local string) bool {
	_, err := os.Stat(local)
	return err != nil && filepath.IsAbs(f.record.Key(local))
}

// addOwn finds the changes in the files of single commands. It goes by their sizes and times, because there may be
// far more of them than the failed commands need.
func (f *retryFiles) addOwn(rules bundle.Rules) error {
	for _, r := range f.named() {
		rules.Base = append(slices.Clip(rules.Base), r.Path)
	}
	roots := map[string]string{}  // the tasks' names, by key
	isListed := map[string]bool{} // by key
	sources := map[string]string{}
	var ambiguous []string
	all := slices.Clone(f.selection.Own)
	for _, local := range f.selection.OwnNamed {
		all = append(all, dirrecord.Path{Local: local, Remote: local})
	}
	for i, root := range all {
		if f.isGoneOutside(root.Local) {
			continue
		}
		roots[f.record.Key(root.Local)] = path.Clean(root.Remote)
		if !exists(root.Local) {
			continue
		}
		listed, err := rules.ListOwn(bundle.Path(root), i >= len(f.selection.Own), f.warn)
		if err != nil {
			return err
		}
		if listed[path.Clean(root.Remote)].IsDir() {
			f.ownDirs = append(f.ownDirs, path.Clean(root.Remote))
		}
		for name, e := range listed {
			key := f.record.Key(e.Local)
			isListed[key] = true
			if other, isTaken := sources[name]; isTaken && other != key && !e.IsDir() {
				ambiguous = append(ambiguous, name)
			}
			sources[name] = key
			if err := f.addOwnEntry(name, e, rules); err != nil {
				return err
			}
		}
	}

	for key := range f.sent {
		if name := nameBelow(roots, key); name != "" && !isListed[key] && !f.isFetched(key) {
			f.removeOwn(name, sources, &ambiguous)
		}
	}
	ambiguous = slices.DeleteFunc(ambiguous, func(name string) bool {
		_, hasChanged := f.own[name]
		return !hasChanged && !slices.Contains(f.removed, name)
	})
	if len(ambiguous) > 0 {
		err := fmt.Errorf("the commands have different files as %s, and a retry cannot update only one of them", joinNames(ambiguous))
		return cause.WithHint(err, "run the failed commands again with meshnode each")
	}
	return nil
}

// removeOwn removes a file of single commands. Sources has the names that other files still have.
func (f *retryFiles) removeOwn(name string, sources map[string]string, ambiguous *[]string) {
	if _, isShared := f.stored.Files[name]; isShared { // findRemoved decides
		return
	}
	f.removed = append(f.removed, name)
	if _, isTaken := sources[name]; isTaken {
		*ambiguous = append(*ambiguous, name)
	}
}

func (f *retryFiles) addOwnEntry(name string, e bundle.Listed, rules bundle.Rules) error {
	_, isShared := f.shared[name]
	_, wasShared := f.stored.Files[name]
	key := f.record.Key(e.Local)
	switch before, wasSent := f.sent[key]; {
	case isShared, e.IsDir() && !wasShared:
		return nil
	case wasShared: // the command still names it, although the project no longer has it
		f.shared[name] = e
	case wasSent && before == dirrecord.InputOf(e.Info), f.isFetched(key), isInRepository(e.Local):
		return nil
	default:
		f.own[name] = e
	}
	if e.IsDir() {
		return nil
	}
	return rules.CheckUnnamed(e.Local)
}

// nameBelow returns the task's name of a local path, given the names of some paths at or above it. It may return "".
func nameBelow(roots map[string]string, key string) string {
	if name, isRoot := roots[key]; isRoot {
		return name
	}
	for dir := range merge.Parents(key) {
		if name, isRoot := roots[dir]; isRoot {
			return path.Join(name, key[len(dir):])
		}
	}
	return ""
}

// checkGrowth refuses large new files that a submission would not have sent unasked.
func (f *retryFiles) checkGrowth() error {
	if s := f.selection.Shared; !s.ProjectAll && !s.Visible {
		return nil
	}
	named := slices.Concat(f.selection.Shared.Base, f.selection.Added, f.dirNames())
	for _, r := range f.named() {
		named = append(named, r.Name)
	}

	var total, most int64
	var largest string
	for name, e := range f.shared {
		if _, wasSent := f.stored.Files[name]; wasSent || e.Path == "" || isInAny(name, named) {
			continue
		}
		total += e.Info.Size()
		if e.Info.Size() > most {
			largest = name
			most = e.Info.Size()
		}
	}
	if total <= project.LargeSize {
		return nil
	}
	err := fmt.Errorf("the directory has gained %s since the job was submitted, and the largest new file is %q", quantity.FormatBytes(total), largest)
	return cause.WithHint(err, "name the new files with --file to send them, or move them away")
}

// nextSelection returns the selection of the retry. Script is the name that the user's script has got.
func (f *retryFiles) nextSelection(scriptName string) dirrecord.Selection {
	s := *f.selection
	s.Added = slices.Concat(s.Added, f.addedFiles(), f.dirs)
	s.Added = slices.Compact(slices.Sorted(slices.Values(s.Added)))

	s.Replaced = map[string]string{}
	maps.Copy(s.Replaced, f.selection.Replaced)
	replace := func(name, local string) {
		s.Replaced[name] = local
		if f.record.Key(local) == f.record.Key(name) {
			delete(s.Replaced, name)
		}
	}
	for _, r := range f.spec.Files {
		replace(r.Name, r.Path)
	}
	if f.spec.Script != nil {
		replace(scriptName, f.spec.Script.Path)
	}
	return s
}
