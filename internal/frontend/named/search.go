package named

import (
	"os"
	"path"
	"slices"
	"strings"

	"github.com/bmatcuk/doublestar/v4"

	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/frontend/project"
	"github.com/meshnode/meshnode/internal/frontend/shelltext"
)

// search goes through the mentions of one command, in order.
type search struct {
	*Finder
	command  Command
	mentions []shelltext.Mention
	found    Paths
	made     map[string]bool // the paths that the command has certainly created or replaced so far
	sent     map[string]int  // the index of each path in found.Inputs

	written, unlinked []string // see checkLink
}

func (s *search) add(m shelltext.Mention) {
	isDeclined := s.command.Declined && s.isArgument(m.Path)
	if isDeclined || m.Path == s.command.Script.Name || s.isMounted(m.Path) {
		return
	}
	if startsAtHome(m.Path) {
		s.found.NamesHome = true
	}
	if inside, ok := s.inWorkDir(m.Path); ok {
		m.Path = inside
	}

	local, isAliased := Locate(s.command.Aliases, m.Path)
	isOutside := isRooted(m.Path) || project.Leaves(m.Path)
	if isOutside || isAliased || s.job.OnWorker {
		s.addForeign(m, withHome(local))
	} else if s.mayRead(m) {
		s.addInputs(m)
	}
	if !isOutside && !s.job.OnWorker {
		s.checkLink(m)
		s.addGathered(m)
	}
	if !isRooted(m.Path) && s.job.IsSerial {
		s.addOrdered(m)
	}
	if !isRooted(m.Path) && !s.job.OnWorker {
		s.addOutput(m, isAliased)
	}

	replacesFile := m.Use == shelltext.Writes && !s.isDir(withHome(local))
	if !m.Optional && (replacesFile || m.Use == shelltext.MakesDir) {
		s.made[m.Path] = true
	}
}

// addGathered records a pattern that can only match what the job creates.
func (s *search) addGathered(m shelltext.Mention) {
	isRead := (m.Use == shelltext.Reads || m.Use == shelltext.Names) && !m.Unlinks
	if m.IsGlob && isRead && len(s.expand(m.Path)) == 0 {
		s.found.Named.Gathers = append(s.found.Named.Gathers, m.Path)
	}
}

// checkLink notes a local link through which the command writes, and which it then drops. The command has a copy in
// place of the link, so that write would go with it.
func (s *search) checkLink(m shelltext.Mention) {
	switch {
	case !m.Unlinks && (m.Use == shelltext.Writes || m.Use == shelltext.Appends):
		s.written = append(s.written, m.Path)
	case !m.Unlinks:
	case !slices.Contains(s.written, m.Path):
		s.unlinked = append(s.unlinked, m.Path)
	case !slices.Contains(s.unlinked, m.Path) && isLink(m.Path):
		s.found.Inputs = append(s.found.Inputs, Input{Path: m.Path, LosesWrite: true})
	}
}

func isLink(local string) bool {
	_, err := os.Readlink(local)
	return err == nil
}

// addOrdered records a path through which one command may depend on another.
func (s *search) addOrdered(m shelltext.Mention) {
	switch m.Use {
	case shelltext.Reads, shelltext.Names:
		if !s.isMade(m.Path) {
			s.found.Uses = append(s.found.Uses, m.Path)
		}
	case shelltext.Writes, shelltext.Appends, shelltext.MakesDir:
		if !s.isDir(m.Path) { // several commands may move their files there
			s.found.Writes = append(s.found.Writes, m.Path)
		}
	}
}

func (s *search) isArgument(name string) bool {
	return slices.ContainsFunc(s.command.Args, func(arg string) bool { return path.Clean(arg) == name })
}

// inWorkDir returns the relative form of a path that a command can name from the root or from its home.
func (s *search) inWorkDir(name string) (relative string, ok bool) {
	isFromHome := s.job.Project && startsAtHome(name)
	isReachable := s.job.SamePaths && path.IsAbs(name) || isFromHome
	if !isReachable {
		return "", false
	}
	relative = project.FromDir(s.physical, withHome(name))
	return relative, !project.Leaves(relative)
}

// isMade reports whether the command has created or replaced a path or one of its parents.
func (s *search) isMade(name string) bool {
	for ; len(s.made) > 0 && name != path.Dir(name); name = path.Dir(name) {
		if s.made[name] {
			return true
		}
	}
	return false
}

// mayRead reports whether the local version of a mentioned path can affect the command's result.
func (s *search) mayRead(m shelltext.Mention) bool {
	switch m.Use {
	case shelltext.Reads, shelltext.Appends:
		return !s.isMade(m.Path)
	case shelltext.Names: // --return says that it is an output
		return !s.isMade(m.Path) && !s.isSelected(m.Path)
	case shelltext.FillsDir: // a program may use what it finds there
		return m.Path != "." && !s.isSelected(m.Path) && !s.writesBelow(m.Path)
	case shelltext.Removes: // the removal comes back
		return s.job.ReturnsAll || s.isSelected(m.Path)
	}
	return false
}

// isSelected reports whether a --return names a path, or something in it. One for all changes names nothing.
func (s *search) isSelected(name string) bool {
	return slices.ContainsFunc(s.command.Returns, func(returned string) bool {
		r := shellcmd.ParseReturn("", path.Clean(returned))
		if r.Root() == "." && (r.Glob == "" || r.Glob == shellcmd.Everything) {
			return false
		}
		_, matches := r.Match(name)
		return matches || name != "." && shellcmd.IsWithin(r.Root(), name)
	})
}

func (s *search) writesBelow(dir string) bool {
	return slices.ContainsFunc(s.mentions, func(m shelltext.Mention) bool { return strings.HasPrefix(m.Path, dir+"/") })
}

// addInputs sends what a path or a pattern below the working directory stands for.
func (s *search) addInputs(m shelltext.Mention) {
	for _, local := range s.expand(m.Path) {
		info := s.stat(local)
		canBeSent := info != nil && (info.IsDir() || info.Mode().IsRegular())
		if !canBeSent || s.isMade(local) || inEnvironment(local) {
			continue
		}
		if at, isSent := s.sent[local]; isSent {
			in := &s.found.Inputs[at]
			in.Optional = in.Optional && m.Optional
			in.IsMatch = in.IsMatch && local != m.Path
			continue
		}
		s.send(Input{Path: local, Optional: m.Optional, IsMatch: local != m.Path})
		for _, module := range s.modulesOf(local) {
			s.send(Input{Path: module, Optional: true})
		}
	}
}

func (s *search) send(in Input) {
	if _, isSent := s.sent[in.Path]; !isSent {
		s.sent[in.Path] = len(s.found.Inputs)
		s.found.Inputs = append(s.found.Inputs, in)
	}
}

// modulesOf returns the local files that a Python script imports from its directory. Any other file has none.
func (f *Finder) modulesOf(local string) []string {
	if path.Ext(local) != ".py" || f.job.Project {
		return nil
	}
	modules, isKnown := f.modules[local]
	if !isKnown {
		for _, module := range SiblingModules(local) {
			modules = append(modules, path.Join(path.Dir(local), module))
		}
		f.modules[local] = modules
	}
	return modules
}

// expand returns the local paths that a shell would find for a word.
func (f *Finder) expand(word string) []string {
	if f.stat(word) != nil {
		return []string{word}
	}
	if !strings.ContainsAny(word, "*?[{") {
		return nil
	}

	matches, isKnown := f.matches[word]
	if !isKnown {
		pattern := word
		for strings.Contains(pattern, "**") { // a shell takes it for one star
			pattern = strings.ReplaceAll(pattern, "**", "*")
		}
		matches, _ = doublestar.FilepathGlob(pattern, doublestar.WithNoHidden()) // a malformed pattern matches nothing
		if len(f.matches) < maxRemembered {
			f.matches[word] = matches
		}
	}
	return matches
}

// addOutput records what the command may write under a relative path, and the local directory that must exist for that.
func (s *search) addOutput(m shelltext.Mention, isAliased bool) {
	named := &s.found.Named
	isNewHidden := path.Base(m.Path)[0] == '.' && s.stat(m.Path) == nil && !shellcmd.IsPattern(m.Path)
	switch {
	case m.Path == "." || m.Use == shelltext.Removes:
		return
	case m.Use == shelltext.Writes || m.Use == shelltext.MakesDir:
		named.Outputs = append(named.Outputs, m.Path)
	case m.Use == shelltext.Appends && !s.isMade(m.Path):
		named.Appends = append(named.Appends, m.Path)
		if s.isTestedBefore(m) { // the command may start the file with a header
			named.Outputs = append(named.Outputs, m.Path)
		}
	case m.Use == shelltext.Names && isNewHidden:
		named.Outputs = append(named.Outputs, m.Path) // so that it does not count as a tool's state
	}

	dir := m.Path
	if m.Use != shelltext.Writes || !s.isDir(dir) {
		dir = s.nearestDir(dir)
	}
	mayWrite := m.Use.IsOutput() || m.Use == shelltext.Names
	isNew := dir != "." && !isAliased && !slices.Contains(s.found.Dirs, dir)
	isLocal := s.isDir(dir) && !s.isMade(dir) && !inEnvironment(dir)
	if mayWrite && isNew && isLocal {
		s.found.Dirs = append(s.found.Dirs, dir)
	}
}

// isTestedBefore reports whether the command may check that a file exists before it first makes a mention of it.
func (s *search) isTestedBefore(m shelltext.Mention) bool {
	earlier := s.mentions[:max(0, slices.Index(s.mentions, m))]
	return slices.Contains(earlier, shelltext.Mention{Path: m.Path, Use: shelltext.Reads, Optional: true})
}

func startsAtHome(name string) bool {
	return name == "~" || strings.HasPrefix(name, shellcmd.HomePrefix)
}

func isRooted(name string) bool { return path.IsAbs(name) || startsAtHome(name) }

// withHome replaces a leading ~ with the user's home directory.
func withHome(name string) string {
	if startsAtHome(name) {
		return path.Join(os.Getenv("HOME"), name[1:])
	}
	return name
}
