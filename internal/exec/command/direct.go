package command

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
)

// Starting sh costs as much as starting a short program. Like make, a child therefore starts a
// command itself if it has no shell syntax and names no builtin. The shell runs everything else.

// directCommand returns the process for a command, or nil if the command needs the shell. If the
// process fails to start, the caller must run the shell, which either knows what to do or reports
// the error.
func directCommand(t *task, what *shell) *exec.Cmd {
	if what.name != "" || t.Sandbox != nil || hasLauncher(t) {
		return nil
	}
	args := splitWords(what.text)
	if args == nil || directGroup() == 0 {
		return nil
	}
	path := findProgram(args[0], what.env)
	pwd, err := what.dir, error(nil)
	if pwd != t.Dir { // which has no links
		pwd, err = filepath.EvalSymlinks(pwd) // as sh does
	}
	if path == "" || err != nil {
		return nil
	}
	attr := dieWithThread()
	attr.Pgid = directGroup()
	return &exec.Cmd{Path: path, Args: args, Dir: what.dir, Env: append(slices.Clip(what.env), "PWD="+pwd), SysProcAttr: attr}
}

// findProgram returns the first file of that name in the PATH of env, or "" if the shell must search.
func findProgram(name string, env []string) string {
	if strings.Contains(name, "/") {
		return name
	}
	path, _ := LookupEnv(env, "PATH")
	for dir := range strings.SplitSeq(path, ":") {
		if !filepath.IsAbs(dir) {
			return ""
		}
		file := dir + "/" + name // not cleaned, because a script sees it as $0
		if info, err := os.Stat(file); err == nil && info.Mode().IsRegular() {
			return file
		}
	}
	return ""
}

// signalMessage returns the line that sh would print for a program that a signal killed.
func signalMessage(status syscall.WaitStatus) string {
	const firstRealTime = 34 // SIGRTMIN in glibc
	text := status.Signal().String()
	switch n := status.Signal(); {
	case n == syscall.SIGINT || n == syscall.SIGPIPE:
		return ""
	case n >= firstRealTime:
		text = fmt.Sprintf("real-time signal %d", n-firstRealTime)
	case n > syscall.SIGSYS:
		text = "unknown " + text
	}
	if status.CoreDump() {
		text += " (core dumped)"
	}
	return strings.ToUpper(text[:1]) + text[1:] + "\n"
}

// shellNames are the builtins and reserved words of sh. Programs of the same names differ from them.
// A builtin that only some shells have is not found as a program, and so reaches the shell too.
var shellNames = strings.Fields(`. : [ alias bg break cd chdir command continue echo eval exec exit
	export false fc fg getopts hash jobs kill local printf pwd read readonly return set shift test
	times trap true type ulimit umask unalias unset wait
	case do done elif else esac fi for if in then time until while`)

// splitWords returns the arguments of a command that only runs one program with literal arguments.
// It returns nil if the shell might do anything else.
func splitWords(text string) []string {
	var words []string
	for text = strings.TrimLeft(text, " "); text != ""; text = strings.TrimLeft(text, " ") {
		word, rest, ok := cutWord(text)
		if !ok {
			return nil
		}
		words, text = append(words, word), rest
	}
	if len(words) == 0 {
		return nil
	}
	// The shell would take a leading sign as one of its own options.
	name := words[0]
	if name == "" || name[0] == '-' || name[0] == '+' || strings.Contains(name, "=") || slices.Contains(shellNames, name) {
		return nil
	}
	return words
}

// cutWord returns the first word of text without its quotes, and whether the word is literal.
func cutWord(text string) (word, rest string, ok bool) {
	var b strings.Builder
	for text != "" && text[0] != ' ' {
		switch c := text[0]; {
		case c == '\'' || c == '"':
			quoted, after, closed := strings.Cut(text[1:], text[:1])
			if !closed || c == '"' && strings.ContainsAny(quoted, "$`\\") {
				return "", "", false
			}
			b.WriteString(quoted)
			text = after
		case '0' <= c && c <= '9', 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z', strings.IndexByte("_-+./,:=@", c) >= 0:
			b.WriteByte(c)
			text = text[1:]
		default:
			return "", "", false
		}
	}
	return b.String(), text, true
}
