package envplan

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/frontend/shelltext"
)

// command notes what one command or assignment asks of environments.
func (s *script) command(words []string) {
	program, args := filepath.Base(words[0]), words[1:]
	if path, assigns := strings.CutPrefix(words[0], "PATH="); assigns {
		first, _, _ := strings.Cut(path, ":")
		if rest, inHome := strings.CutPrefix(first, "~/"); inHome {
			first = filepath.Join(s.home, rest)
		}
		s.usesDirectory(first)
		return
	}
	s.programs = append(s.programs, words[0])
	if createsEnvironment(words) {
		s.created = append(s.created, words...)
	}
	switch program {
	case "source", ".":
		s.source(args)
	case "conda", "mamba", "micromamba":
		s.conda(words[0], args)
	case "module", "ml":
		s.needsCommands = true
		s.modules = append(s.modules, loadedBy(program, args)...)
	case "workon":
		s.activate(args)
	case "deactivate":
		s.needsCommands = true
	case "shopt":
		s.usesAliases = s.usesAliases || slices.Contains(args, "expand_aliases")
	case "uv":
		s.uv(args)
	case "poetry", "pdm", "pixi":
		s.needsCommands = true
		installs := len(args) > 0 && (args[0] == "install" || args[0] == "sync")
		if installs && program != "pixi" {
			s.noteSelection(program, args[1:])
		}
		if target := projectEnvironment(s.current); target != "" && len(args) > 0 && args[0] == "run" {
			s.activations = append(s.activations, activation{target: target, implied: true})
		}
	case "command", "type", "which", "hash", "declare":
		s.probesModule = s.probesModule || slices.Contains(args, "module")
	case "bash", "sh":
		if at := slices.IndexFunc(args, codeFlag.MatchString); at >= 0 && at+1 < len(args) {
			s.nested(program, args[at+1])
		}
	case "srun", "time", "exec", "env", "nohup":
		isProgram := func(word string) bool { return !strings.HasPrefix(word, "-") && !strings.Contains(word, "=") }
		if at := slices.IndexFunc(args, isProgram); at >= 0 {
			s.command(args[at:])
		}
	default:
		s.plainPrograms = append(s.plainPrograms, words[0])
		s.usesDirectory(filepath.Dir(words[0]))
		if strings.Contains(words[0], "/") {
			s.passes(args)
		}
	}
}

// passes notes the environments that a helper gets by their absolute paths, for example to derive another.
func (s *script) passes(args []string) {
	for _, arg := range args {
		if filepath.IsAbs(arg) && isEnvironment(arg) {
			s.activations = append(s.activations, activation{target: filepath.Clean(arg), implied: true})
		}
	}
}

// nested reads the code of a shell's option -c.
func (s *script) nested(shell, code string) {
	outer := s.shell
	s.shell = shell
	closed := shelltext.Context{Lookup: func(string) (string, bool) { return "", false }, Read: func(string) string { return "" }}
	for _, call := range shelltext.Parse(code).Calls(closed, s.current, s.home) {
		s.current = call.Dir
		s.command(call.Words)
	}
	s.shell = outer
}

// usesDirectory notes the local environment that a directory of programs belongs to, if any.
func (s *script) usesDirectory(bin string) {
	if prefix := filepath.Dir(s.abs(bin)); filepath.Base(bin) == "bin" && isEnvironment(prefix) {
		s.activations = append(s.activations, activation{target: prefix, implied: true})
	}
}

func (s *script) source(args []string) {
	if len(args) == 0 {
		return
	}
	path := s.abs(args[0])
	prefix, activates := strings.CutSuffix(path, "/bin/activate")
	switch {
	case args[0] == "activate":
		s.activate(args[1:])
	case activates && (len(args) > 1 || condaRoot.MatchString(prefix)):
		s.condaRoots = append(s.condaRoots, prefix)
		s.activate(args[1:])
	case activates:
		s.activate([]string{prefix})
	case strings.HasSuffix(path, "/etc/profile.d/conda.sh"):
		s.needsCommands = true
		s.condaRoots = append(s.condaRoots, strings.TrimSuffix(path, "/etc/profile.d/conda.sh"))
	case strings.HasSuffix(path, "/etc/profile"):
		s.readsProfile()
	case startupFile.MatchString(path), args[0] == "deactivate", strings.Contains(path, shelltext.Unknown):
		s.needsCommands = true
	}
}

func (s *script) conda(program string, args []string) {
	s.needsCommands = true
	if filepath.IsAbs(program) {
		s.condaRoots = append(s.condaRoots, filepath.Dir(filepath.Dir(program)))
	}
	switch {
	case len(args) > 0 && args[0] == "activate":
		s.activate(args[1:])
	case len(args) > 0 && args[0] == "run":
		at := slices.IndexFunc(args, func(word string) bool { return slices.Contains([]string{"-n", "--name", "-p", "--prefix"}, word) })
		if at >= 0 && at+1 < len(args) {
			s.activate(args[at+1 : at+2])
		}
	}
}

// activate notes the environment that the arguments of conda activate name.
func (s *script) activate(args []string) {
	s.needsCommands = true
	target := base
	if at := slices.IndexFunc(args, func(word string) bool { return !strings.HasPrefix(word, "-") }); at >= 0 {
		target = args[at]
	}
	if strings.Contains(target, "/") {
		target = s.abs(target)
	}
	s.activations = append(s.activations, activation{target: target})
}

// uv notes the environment of "uv run": that of a script with a PEP 723 block, or else the project's.
func (s *script) uv(args []string) {
	s.needsCommands = true
	if len(args) == 0 || (args[0] != "run" && args[0] != "sync") {
		return
	}
	command := s.noteSelection("uv", args[1:])
	if args[0] != "run" {
		return
	}
	target := projectEnvironment(s.current)
	if len(command) > 0 && HasInlineBlock(s.abs(command[0])) {
		target = s.abs(command[0])
	}
	if target != "" {
		s.activations = append(s.activations, activation{target: target, implied: true})
	}
}

// selectors maps the options with which uv, Poetry and PDM name extras and groups to those of uv.
var selectors = map[string]string{
	"--extra": "--extra", "--extras": "--extra", "-E": "--extra", "--group": "--group", "--with": "--group", "-G": "--group",
}

// noteSelection notes the extras and groups among a tool's options, and returns the words after those options.
func (s *script) noteSelection(tool string, words []string) []string {
	for ; len(words) > 0 && strings.HasPrefix(words[0], "-"); words = words[1:] {
		option, value, hasValue := strings.Cut(words[0], "=")
		selector, takesNames := selectors[option]
		if takesNames && !hasValue && len(words) > 1 {
			words = words[1:]
			value = words[0]
		}
		switch {
		case option == "--all-extras" || option == "--all-groups":
			s.selection = append(s.selection, option)
		case takesNames && (tool != "uv" || option != "--with"): // which names a package there
			for _, name := range selectedName.FindAllString(value, -1) {
				s.selection = append(s.selection, selector+"="+name)
			}
		}
	}
	return words
}

// loadedBy returns the modules that a command loads.
func loadedBy(program string, args []string) (modules []string) {
	args = slices.DeleteFunc(slices.Clone(args), func(word string) bool { return strings.HasPrefix(word, "-") })
	switch {
	case len(args) == 0:
		return nil
	case args[0] == "load" || args[0] == "add":
		args = args[1:]
	case program == "module" || slices.Contains(otherSubcommands, args[0]):
		return nil
	}
	for _, word := range args {
		modules = append(modules, strings.Fields(word)...)
	}
	return modules
}

var otherSubcommands = strings.Fields("purge reset restore unload rm del use unuse list avail av spider show swap switch try-load")

func createsEnvironment(words []string) bool {
	text := " " + strings.Join(words, " ") + " "
	return slices.ContainsFunc([]string{"-m venv ", " virtualenv ", "uv venv ", "conda create ", "mamba create ", " env create "},
		func(phrase string) bool { return strings.Contains(text, phrase) })
}
