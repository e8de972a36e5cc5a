package shelltext

import (
	"path"
	"regexp"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

// This file knows what common programs do with their arguments.

var (
	// pathless programs take no paths.
	pathless = strings.Fields("echo printf set unset trap module ml conda mamba basename dirname tr seq sleep expr exit return which type")
	// readers need the content of all their operands.
	readers = strings.Fields("cat tac head tail wc sort cut paste join comm diff cmp ls find du stat touch chmod zcat gzip gunzip " +
		"bzip2 bunzip2 xz unxz unzip md5sum sha1sum sha256sum cksum")
	// filters are readers whose first operand is a pattern or code, unless an option gives that.
	filters = strings.Fields("grep egrep fgrep zgrep rg sed awk gawk mawk jq")
	// textOptions has the options of some programs whose values are not paths.
	textOptions = map[string][]string{
		"cut": {"-d", "-f", "-c"}, "paste": {"-d"}, "sort": {"-t", "-k"}, "join": {"-t", "-o"}, "head": {"-n", "-c"}, "tail": {"-n", "-c"},
		"awk": {"-F", "-v"}, "gawk": {"-F", "-v"}, "mawk": {"-F", "-v"}, "find": {"-name", "-iname", "-path", "-type"},
		"grep": {"-e", "-m", "-A", "-B", "-C", "--exclude", "--exclude-dir", "--include"}, "sed": {"-e"},
		"rsync": {"--exclude"}, "tar": {"--exclude"}, "du": {"--exclude", "-d", "--max-depth"},
		"ls": {"-I", "-w", "--ignore"}, "tree": {"-L", "-I", "-P"},
	}
	// historyCommands of git read the repository of the working directory.
	historyCommands = strings.Fields("add blame branch checkout commit describe diff grep log ls-files rev-list rev-parse show status tag")

	shellProgram = regexp.MustCompile(`(^|/)(ba|da|k|z)?sh$`)
	codeOption   = regexp.MustCompile(`^-\w*c$`)
	// findExpression matches the start of an expression of find, which follows its paths.
	findExpression = regexp.MustCompile(`^(-[a-z]|[!(]$)`)
	// findLinkOption matches the options that precede the paths of find.
	findLinkOption = regexp.MustCompile(`^-[HLP]$`)
	// carefulOption matches the options with which cp, mv and ln look at what they would replace.
	carefulOption = regexp.MustCompile(`^-[a-zA-Z]*[nuib]|^--(no-clobber|update|interactive|backup)`)
)

// isFileTest reports whether an operator of test takes a path.
func isFileTest(operator string) bool {
	return len(operator) == 2 && operator[0] == '-' && strings.Contains("defhLrswx", operator[1:])
}

func isOption(arg string) bool { return strings.HasPrefix(arg, "-") }

// hasOption reports whether one of some short options, or a long one, is among the arguments.
func hasOption(args []string, letters, long string) bool {
	return slices.ContainsFunc(args, func(arg string) bool {
		isShort := isOption(arg) && !strings.HasPrefix(arg, "--")
		return isShort && strings.ContainsAny(arg, letters) || arg == long
	})
}

// command records the words of a simple command.
func (f *pathFinder) command(unexpanded []*syntax.Word) {
	words := f.expandAll(unexpanded)
	if len(words) == 0 {
		return
	}
	f.note(words...)
	for _, declared := range slices.Backward(f.functions) {
		if declared.Name != nil && declared.Name.Value == words[0] {
			f.addAll(slices.DeleteFunc(slices.Clone(words[1:]), isOption), Names)
			f.call(declared, words)
			return
		}
	}

	if words[0] == "set" && hasOption(words[1:], "C", "noclobber") {
		f.keepsFiles = true
	}
	if !slices.Contains(pathless, words[0]) {
		f.program(words)
		return
	}
	for i, word := range unexpanded {
		if hasWildcard(word) {
			f.addOptional(words[i], Reads)
		}
	}
}

// program records the paths of a command that may have some.
func (f *pathFinder) program(words []string) {
	name := words[0]
	args := withoutValues(words[1:], textOptions[name])
	operands := slices.DeleteFunc(slices.Clone(args), isOption)
	if listsWorkDir(name, words[1:]) {
		f.add(".", Reads)
	}
	if unlinks(name, args) {
		defer f.markUnlinked(len(f.found))
	}
	switch name {
	case "read":
		for _, variable := range operands {
			f.variables[variable] = unknown
		}
	case "shift":
		f.params = nil
	case "cd", "pushd", "popd":
		f.changeDir(operands)
	case "[", "test":
		f.test(args)
	case "rm", "rmdir":
		f.addAll(operands, Removes)
	case "mkdir":
		f.addAll(operands, useIf(hasOption(args, "p", "--parents"), FillsDir, MakesDir))
	case "tee":
		f.addAll(operands, useIf(hasOption(args, "a", "--append"), Appends, Writes))
	case "cp", "mv", "rsync", "ln":
		if len(operands) > 1 && dependsOnDestination(name, args) {
			f.addOptional(operands[len(operands)-1], Reads)
		}
		f.copy(operands, hasOption(args, "t", "--target-directory") && name != "rsync")
	case "git":
		f.git(args, operands)
	case ".", "source":
		if s := f.load(f.add(paramAt(operands, 0), Reads)); s != nil {
			f.script(s)
		}
	default:
		f.other(words, args)
	}
}

func useIf(condition bool, use, otherwise Use) Use {
	if condition {
		return use
	}
	return otherwise
}

// withoutValues returns the arguments of a command without some options and their values.
func withoutValues(args, options []string) (kept []string) {
	for i := 0; i < len(args); i++ {
		switch option, _, assigns := strings.Cut(args[i], "="); {
		case !slices.Contains(options, option):
			kept = append(kept, args[i])
		case !assigns:
			i++
		}
	}
	return kept
}

func (f *pathFinder) changeDir(operands []string) {
	to := f.locate(paramAt(operands, 0))
	if to != "." && to != "" {
		f.add(operands[0], Reads)
	}
	f.dir = to
	if to == "" {
		f.dir = unknown
	}
}

func (f *pathFinder) test(args []string) {
	for i := 1; i < len(args); i++ {
		if isFileTest(args[i-1]) {
			f.addOptional(args[i], Reads)
		}
	}
}

// copy records the operands of cp and its like. The destination may be a directory, which then gets the sources' names.
func (f *pathFinder) copy(operands []string, namesTarget bool) {
	if namesTarget || len(operands) < 2 {
		f.addAll(operands, Names)
		return
	}
	sources, to := operands[:len(operands)-1], operands[len(operands)-1]
	f.addAll(sources, Reads)
	if to != "." && !strings.HasSuffix(to, "/") {
		f.add(to, Writes)
		return
	}
	for _, source := range sources {
		f.add(to+"/"+path.Base(source), Writes)
	}
}

// dependsOnDestination reports whether cp or its like may keep, compare or rename what its destination has.
func dependsOnDestination(name string, args []string) bool {
	isCareful := func(arg string) bool { return carefulOption.MatchString(arg) }
	return name == "rsync" || slices.ContainsFunc(args, isCareful)
}

// unlinks reports whether a command acts on the links among its operands, and not on their targets.
func unlinks(name string, args []string) bool {
	editsInPlace := (name == "sed" || name == "perl") && hasOption(args, "i", "--in-place")
	return editsInPlace || slices.Contains([]string{"rm", "mv", "ln"}, name)
}

// markUnlinked sets Mention.Unlinks from an index on.
func (f *pathFinder) markUnlinked(from int) {
	for i := range f.found[from:] {
		f.found[from+i].Unlinks = true
	}
}

// listsWorkDir reports whether a command reads the working directory without naming it.
func listsWorkDir(name string, args []string) bool {
	operands := slices.DeleteFunc(withoutValues(args, textOptions[name]), isOption)
	switch name {
	case "ls", "du", "tree":
		return len(operands) == 0
	case "find":
		args = slices.DeleteFunc(slices.Clone(args), findLinkOption.MatchString)
		return len(args) == 0 || findExpression.MatchString(args[0])
	case "grep":
		patterns := 1
		if hasOption(args, "e", "--regexp") {
			patterns = 0
		}
		return hasOption(args, "rR", "--recursive") && len(operands) <= patterns
	}
	return false
}

func (f *pathFinder) git(args, operands []string) {
	switch command := paramAt(operands, 0); {
	case slices.Contains(args, "-C"):
		f.addAll(operands[:min(1, len(operands))], Names)
	case command == "init" && len(operands) == 1:
		f.add(".git", MakesDir)
	case slices.Contains(historyCommands, command):
		f.add(".git", Reads)
	}
}

// other records a command that has no rule of its own, and follows the shell code that it runs. Args are those that may be paths.
func (f *pathFinder) other(words, args []string) {
	name := words[0]
	if strings.Contains(name, "/") {
		f.add(name, Reads)
	}
	isFilter := slices.Contains(filters, name)
	isFirstCode := isFilter && !hasOption(words[1:], "f", "--file") && !slices.Contains(words, "-e")
	if at := slices.IndexFunc(args, func(arg string) bool { return !isOption(arg) }); isFirstCode && at >= 0 {
		args = slices.Delete(slices.Clone(args), at, at+1)
	}
	isReader := isFilter || slices.Contains(readers, name)
	f.arguments(args, useIf(isReader, Reads, Names), !isReader || name == "sort")

	for i, word := range words {
		followsShell := i > 0 && shellProgram.MatchString(words[i-1])
		switch {
		case isReader:
			return
		case followsShell && codeOption.MatchString(word) && i+1 < len(words):
			f.runCode(words[i+1], words[i+2:])
			return
		case followsShell && !isOption(word), strings.HasSuffix(word, ".sh"), i == 0 && strings.Contains(word, "/"):
			f.run(words[i:])
			return
		}
	}
}

// arguments records the arguments of a program. With hasOutput, the value of an option such as -o or --output is
// written, after the others have been read.
func (f *pathFinder) arguments(args []string, use Use, hasOutput bool) {
	var outputs []string
	option := ""
	for _, arg := range args {
		key, value, assigns := strings.Cut(arg, "=")
		if assigns && !strings.Contains(key, "/") {
			if !isOption(arg) { // a file may have such a name
				f.add(arg, use)
			}
			option, arg = key, value
		} else if isOption(arg) {
			option = arg
			continue
		}
		namesOutput := option == "-o" || strings.HasPrefix(strings.TrimLeft(option, "-"), "out")
		if hasOutput && namesOutput {
			outputs = append(outputs, arg)
		} else {
			f.add(arg, use)
		}
		option = ""
	}
	f.addAll(outputs, Writes)
}
