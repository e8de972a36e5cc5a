package subprocess

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
)

// Starting sh costs as much as starting a short program, so a command that only names a program and
// its arguments starts without it. The result must be the same, and shells differ in details. This
// file therefore imitates only one: the dash of Debian and Ubuntu, which runs the program as its
// child. With any other sh, or in any doubt, the shell runs the command.

// directCommand returns the process that the shell would start for a command, or nil if the command
// needs the shell. If the process fails to start, the caller must run the shell, which either knows
// what to do or reports the error.
func directCommand(spec *taskSpec, what *shell) *exec.Cmd {
	if what.name != "" || spec.Sandbox != nil || hasLauncher(spec) {
		return nil
	}
	args := splitWords(what.text)
	if args == nil || slices.ContainsFunc(what.env, func(e string) bool { return !passesUnchanged(e) }) || !canSkipShell() {
		return nil
	}
	path := findProgram(args[0], what.env)
	pwd, err := physicalPath(what.dir, spec.Folder)
	if path == "" || err != nil {
		return nil
	}
	attr := dieWithThread()
	attr.Pgid = int(groupLeader.Load())
	return &exec.Cmd{Path: path, Args: args, Dir: what.dir, Env: append(slices.Clip(what.env), "PWD="+pwd), SysProcAttr: attr}
}

// physicalPath resolves the symbolic links in a working directory, as the shell does for PWD.
func physicalPath(dir, folder string) (_ string, err error) {
	if dir != folder {
		return filepath.EvalSymlinks(dir)
	}
	if tasksDir == "" {
		tasksDir, err = filepath.EvalSymlinks(filepath.Dir(folder))
	}
	return filepath.Join(tasksDir, filepath.Base(folder)), err
}

// tasksDir caches the physical path of the directory that holds this child's task directories.
var tasksDir string

// findProgram returns the file that the shell would try first for a program's name, or "".
func findProgram(name string, env []string) string {
	if strings.Contains(name, "/") {
		return name
	}
	var path string
	for _, e := range env { // the last value wins
		if value, ok := strings.CutPrefix(e, "PATH="); ok {
			path = value
		}
	}
	for dir := range strings.SplitSeq(path, ":") {
		if !filepath.IsAbs(dir) || strings.Contains(dir, "%") { // dash gives % a meaning
			return ""
		}
		file := dir + "/" + name // not cleaned, because a script sees it as $0
		if info, err := os.Stat(file); err == nil && info.Mode().IsRegular() {
			return file
		}
	}
	return ""
}

// isForkingDash reports whether sh is the shell that this file imitates.
func isForkingDash() bool {
	sh, err := findShell("")
	if err != nil {
		return false
	}
	if target, err := filepath.EvalSymlinks(sh); err != nil || filepath.Base(target) != "dash" {
		return false
	}
	// Upstream dash replaces itself with the program, and so would print nothing.
	out, _ := exec.Command(sh, "-c", `sh -c 'kill -KILL $$'`).CombinedOutput()
	return string(out) == "Killed\n"
}

// canSkipShell reports whether commands may start without the shell. If so, it sets groupLeader.
var canSkipShell = sync.OnceValue(func() bool {
	if !isForkingDash() {
		return false
	}
	pid, errno := forkZombie()
	if errno != 0 {
		return false
	}
	groupLeader.Store(int64(pid))
	return syscall.Setpgid(int(pid), int(pid)) == nil
})

// groupLeader is the ID of a zombie that takes the shell's place as the leader of a command's
// process group, or 0. The program must not lead the group itself, because a leader cannot call
// setsid. Commands run one at a time and leave no processes, so each has the group to itself.
var groupLeader atomic.Int64

// forkZombie creates a child that exits at once. It has no exit signal, which hides it from wait
// and so from hasChildren; see __WCLONE in wait(2). It lasts until this process exits.
//
//go:nosplit
//go:norace
func forkZombie() (pid uintptr, errno syscall.Errno) {
	pid, _, errno = syscall.RawSyscall6(syscall.SYS_CLONE, 0, 0, 0, 0, 0, 0)
	if errno == 0 && pid == 0 {
		_, _, _ = syscall.RawSyscall6(syscall.SYS_EXIT_GROUP, 0, 0, 0, 0, 0, 0)
	}
	return pid, errno
}

// withoutGroupLeader removes groupLeader from a list of processes.
func withoutGroupLeader(all []process) []process {
	return slices.DeleteFunc(all, func(p process) bool { return int64(p.pid) == groupLeader.Load() })
}

// signalMessage returns what the shell prints when a signal kills its child.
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
