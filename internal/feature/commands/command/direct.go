package command

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"mvdan.cc/sh/v3/syntax"

	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/feature/sandbox/pathset"
)

// Starting sh costs as much as starting a short program. Like make, a child therefore starts a
// command itself if it has no shell syntax and names no builtin. The shell runs everything else.

// directCommand returns the process for a command, or nil if the command needs the shell. If the
// process fails to start, the caller must run the shell, which either knows what to do or reports
// the error.
func directCommand(t *task, what *shell) *exec.Cmd {
	needsSetUp := hasLauncher(t) || len(t.layout.Places) > 0
	if what.name != "" || needsSetUp || !t.sandboxAllowsDirect(what) {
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

// sandboxAllowsDirect reports whether the task's sandbox, if it has one, lets a command start without the shell.
//
// Without namespaces, joining directGroup needs the supervisor, which cannot answer during a fork. The program and
// the directory are looked up outside the sandbox, so the job must not choose where: it could learn which paths exist.
func (t *task) sandboxAllowsDirect(what *shell) bool {
	p := t.Sandbox
	if p == nil {
		return true
	}
	path, _ := shellcmd.LookupEnv(what.env, "PATH")
	isWritable := func(dir string) bool { return pathset.WithinAny(filepath.Clean(dir), p.Write) }
	choosesPaths := what.dir != t.Dir || path != p.Path || slices.ContainsFunc(filepath.SplitList(path), isWritable)
	return p.Layers.Namespaces && !p.Image && !choosesPaths
}

// findProgram returns the first entry of that name in the PATH of env, or "" if the shell must search. It does not
// follow a link, whose target a confined command may have chosen. An entry that is no program fails to start.
func findProgram(name string, env []string) string {
	if strings.Contains(name, "/") {
		return name
	}
	path, _ := shellcmd.LookupEnv(env, "PATH")
	for dir := range strings.SplitSeq(path, ":") {
		if !filepath.IsAbs(dir) {
			return ""
		}
		file := dir + "/" + name // not cleaned, because a script sees it as $0
		if _, err := os.Lstat(file); err == nil {
			return file
		}
	}
	return ""
}

// signalMessage returns the line that sh would print for a program that a signal killed.
func signalMessage(status syscall.WaitStatus) string {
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
	words := literalWords(text)
	if words == nil || !isProgramName(words[0]) {
		return nil
	}
	return words
}

// literalWords is like splitWords, but the first word may be a builtin.
func literalWords(text string) []string {
	call := simpleCommand(text)
	if call == nil {
		return nil
	}
	words := make([]string, len(call.Args))
	for i, word := range call.Args {
		for _, part := range word.Parts {
			value, ok := literal(part)
			if !ok {
				return nil
			}
			words[i] += value
		}
	}
	return words
}

// maxNesting bounds the brackets of a command that is parsed, because the parser recurses on them.
const maxNesting = 100

// simpleCommand returns the call that is all of text, without an assignment, a redirection, an operator
// or a comment. It returns nil for any other text, and for one that is not UTF-8.
func simpleCommand(text string) *syntax.CallExpr {
	if strings.Count(text, "(")+strings.Count(text, "{") > maxNesting {
		return nil
	}
	if strings.ContainsAny(text, "\r\x00") { // the parser drops some of these, but sh does not
		return nil
	}
	text = strings.Trim(text, " ")
	file, err := syntax.NewParser(syntax.Variant(syntax.LangPOSIX)).Parse(strings.NewReader(text), "")
	if err != nil || len(file.Stmts) != 1 || len(file.Stmts[0].Redirs) > 0 {
		return nil
	}
	call, ok := file.Stmts[0].Cmd.(*syntax.CallExpr)
	if !ok || len(call.Assigns) > 0 {
		return nil
	}
	if call.Pos().Offset() > 0 || int(call.End().Offset()) < len(text) {
		return nil
	}
	return call
}

// plainCharacters need no quotes in any shell.
const plainCharacters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-+./,:=@"

// literal returns a part of a word without its quotes, and whether the shell would leave it as it is.
func literal(part syntax.WordPart) (value string, ok bool) {
	switch part := part.(type) {
	case *syntax.Lit:
		if part.Value == `\'` { // between two quoted parts
			return "'", true
		}
		return part.Value, strings.Trim(part.Value, plainCharacters) == ""
	case *syntax.SglQuoted:
		return part.Value, true
	case *syntax.DblQuoted:
		for _, inner := range part.Parts {
			text, ok := inner.(*syntax.Lit)
			if !ok || strings.ContainsAny(text.Value, `$\`) {
				return "", false
			}
			value += text.Value
		}
		return value, true
	}
	return "", false
}

// isProgramName reports whether the shell would look for a program of that name.
func isProgramName(name string) bool {
	if name == "" || slices.Contains(shellNames, name) {
		return false
	}
	isOption := name[0] == '-' || name[0] == '+' // of the shell itself
	return !isOption && !strings.Contains(name, "=")
}
