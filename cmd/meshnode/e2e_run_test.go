//go:build e2e

package main_test

import (
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// workspace is a node that runs native commands, and a directory of input files.
type workspace struct {
	*process
	t   *testing.T
	dir string
}

func (a *workspace) file(name, text string) string {
	a.t.Helper()
	path := filepath.Join(a.dir, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		a.t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		a.t.Fatal(err)
	}
	return path
}

// gives checks that a job produces want.
func (a *workspace) gives(want string, args ...string) {
	a.t.Helper()
	if got := a.must(append([]string{"run"}, args...)...); got != want {
		a.t.Errorf("%q gives %.300q, not %.300q", args, got, want)
	}
}

// TestRunOnRealFiles runs programs over realistic input files.
func TestRunOnRealFiles(t *testing.T) {
	m := newMachine(t)
	node := m.start("one", "--allow-exec")
	a := &workspace{node, t, t.TempDir()}
	in := a.file("in.txt", "one\ntwo\nthree\n")

	t.Run("failures", func(t *testing.T) { checkFailures(&workspace{node, t, a.dir}, in) })
	t.Run("programs", func(t *testing.T) { checkPrograms(&workspace{node, t, a.dir}, in) })
	t.Run("inputs", func(t *testing.T) { checkInputs(&workspace{node, t, a.dir}, in) })
	t.Run("folders", func(t *testing.T) { checkDirs(&workspace{node, t, a.dir}) })
	node.interrupt()
}

func checkFailures(a *workspace, in string) {
	for _, text := range []string{`ung\374ltig\n`, strings.Repeat(`x`, 4095) + `\303`, strings.Repeat(`\303\251`, 4000) + `y`} {
		_, errout, status := a.run("run", "--expire", "30s", "--map", "exec:printf '"+text+"' >&2; exit 3", "--in", in)
		if status != 1 || !strings.Contains(errout, "exit status 3") || !strings.Contains(errout, filepath.Base(in)) {
			a.t.Errorf("a log of %.20s: status %d, %.500q", text, status, errout)
		}
		if strings.HasPrefix(text, "ung") && !strings.Contains(errout, "ltig") {
			a.t.Errorf("the log is not shown: %q", errout)
		}
	}
	// One of several files fails: the error names it, and the output of the others is available.
	many := []string{"--whole", "--map", "exec:grep line", "--in"}
	for i := range 5 {
		many = append(many, a.file(fmt.Sprintf("many/%d.txt", i), fmt.Sprintln("line", i)))
	}
	a.file("many/3.txt", "bad\n")
	_, errout, status := a.run(append([]string{"run"}, many...)...)
	if status != 1 || !strings.Contains(errout, "many/3.txt: task 0/3 failed on node") || !strings.Contains(errout, "exit status 1") {
		a.t.Errorf("one bad file: status %d, %q", status, errout)
	}
	job := strings.Fields(errout[strings.Index(errout, "meshnode: job "):])[2]
	out, errout, status := a.run("job", "result", "--partial", job)
	// Which tasks finish before the failure depends on timing, but their output is in order.
	finished := regexp.MustCompile(`^(line 0\n)?(line 1\n)?(line 2\n)?(line 4\n)?$`)
	counted := fmt.Sprintf("%d of its 5 tasks", strings.Count(out, "\n"))
	if status != 0 || out == "" || !finished.MatchString(out) || !strings.Contains(errout, counted) {
		a.t.Errorf("partial result: status %d, %q and %q", status, out, errout)
	}
	jobFile := a.file("grep.yaml", "stages:\n  - name: grep\n    map: exec:grep line\n")
	for _, args := range [][]string{many, append([]string{jobFile}, many[3:]...)} {
		out, errout, status = a.run(append([]string{"run", "--keep-going"}, args...)...)
		if status != 1 || out != "line 0\nline 1\nline 2\nline 4\n" || !strings.Contains(errout, "many/3.txt: the command ended with exit status 1") {
			a.t.Errorf("keeping going with %s: status %d, %q and %q", args[0], status, out, errout)
		}
	}
	const long = 4 << 20
	job = strings.TrimSpace(a.must("run", "--detach", "--log-limit", "8MiB", "--in",
		in, "--map", fmt.Sprintf("exec:head -c %d /dev/zero | tr '\\0' x >&2", long)))
	a.must("job", "wait", job)
	if log := a.must("job", "logs", job); strings.Count(log, "x") < long {
		a.t.Errorf("a log of %d bytes was cut to %d", long, len(log))
	}
}

func checkPrograms(a *workspace, in string) {
	two := []string{"--in", a.file("a", "1\n2\n"), "--in", a.file("b", "3\n4\n")}
	a.gives("2\n2", append(two, "--split", "4", "--map", `exec:wc -l | tr -d ' \n'`)...)
	if _, err := exec.LookPath("bash"); err == nil {
		a.gives("3\n", "--in", in, "--map", "exec:bash -c 'tee >(sleep 1; wc -l) >/dev/null'")
	}
	script := a.file("mapper.sh", "#!/bin/sh\ntr a-z A-Z\n")
	a.gives("ONE\nTWO\nTHREE\n", "--in", in, "--map", "exec:mapper.sh", "--file", script)
	if _, err := exec.LookPath("python3"); err == nil {
		reducer := a.file("r.py", "import sys\nfor line in sys.stdin:\n    key, value = line.rstrip('\\n').split('\\t', 1)\n    print(key)\n")
		a.gives("one\nthree\ntwo\n", "--in", in, "--map", "exec:cat", "--reduce", "exec:python3 r.py", "--file", reducer)
	}
	a.gives("one\nthree\ntwo\n", "--in", in, "--map", "exec:cat", "--reduce", "exec:cat")
	a.gives("one\t1\nthree\t1\ntwo\t1\n", "--in", in, "--map", `exec:sed 's/$/\t1/'`, "--reduce", "exec:cat",
		"--combine", `exec:awk '{c[$1] += $2} END {for (k in c) print k "\t" c[k]}' | sort -r`)
	a.gives("caf\xe9 ERROR\n", "--in", a.file("latin.log", "caf\xe9 ERROR\nfine\n"), "--map", "exec:grep ERROR")
	a.gives(os.Getenv("HOME")+"\n", "--in", in, "--map", "exec:echo ~")
}

func checkInputs(a *workspace, in string) {
	a.gives("a\t2\nb\t1\n", "--in", a.file("w/1.txt", "a\r\nb\r\n"), "--in", a.file("w/2.txt", "\xef\xbb\xbfa"),
		"--map", `exec:sed 's/$/\t1/'`, "--reduce", `exec:awk '{c[$1] += $2} END {for (k in c) print k "\t" c[k]}' | sort`)
	binary := strings.Repeat("\x00\x01\r\n\xff", 40<<10) + "end"
	sum := fmt.Sprintf("%x  -\n", sha256.Sum256([]byte(binary)))
	image := a.file("image.bin", binary)
	a.gives(sum+sum, "--in", image, "--in", image, "--split", "64KiB", "--map", "exec:sha256sum")
	text := fmt.Sprintf("%x  -\n", sha256.Sum256([]byte("x\r\ny")))
	a.gives(text, "--in", a.file("x.txt", "x\r\ny"), "--whole", "--map", "exec:sha256sum")

	// Shell globs, standard input and pipes.
	a.file("two/1.txt", "1\n")
	a.file("two/2.txt", "2\n")
	a.file("two/3.txt", "3\n")
	shell := func(script string) string {
		a.t.Helper()
		cmd := exec.Command("bash", "-c", script)
		cmd.Dir = a.dir
		cmd.Env = append(os.Environ(), "m="+a.bin+" --dir "+a.home)
		out, err := cmd.Output()
		if err != nil {
			a.t.Errorf("%s: %v", script, err)
		}
		return string(out)
	}
	needs.Tools(a.t, "bash")
	for script, want := range map[string]string{
		"$m run --map exec:cat --in two/*.txt":                      "1\n2\n3\n",
		"$m run --in two/[12].txt --in two/[13].txt --map exec:cat": "1\n2\n1\n3\n",
		"echo piped | $m run --map exec:cat --in -":                 "piped\n",
		"$m run --map exec:cat --in <(echo far) <(echo off)":        "far\noff\n",
		"$m sort <(echo b) <(echo a)":                               "a\nb\n",
		"$m cat $($m add <(echo added))":                            "added\n",
	} {
		if got := shell(script); got != want {
			a.t.Errorf("%s gives %q, not %q", script, got, want)
		}
	}
}

func checkDirs(a *workspace) {
	a.file("dir/run.sh", "#!/bin/sh\necho ran\n")
	odd := a.file("dir/caf\xe9 \\ x", "odd\n")
	for name, target := range map[string]string{"latest": "run.sh", "out": "/etc/passwd"} {
		if err := os.Symlink(target, filepath.Join(a.dir, "dir", name)); err != nil {
			a.t.Fatal(err)
		}
	}
	root, errout, status := a.run("add", filepath.Join(a.dir, "dir"))
	if status != 0 || !strings.Contains(errout, "skipped 1 symbolic link") {
		a.t.Fatalf("add: status %d, %q", status, errout)
	}
	copied := filepath.Join(a.dir, "copy")
	a.must("get", strings.TrimSpace(root), "-o", copied)
	if out, err := exec.Command(filepath.Join(copied, "latest")).Output(); err != nil || string(out) != "ran\n" {
		a.t.Errorf("the script that came back gives %q, %v", out, err)
	}
	out, errout, status := a.run("run", "--map", "exec:cat", "--in", filepath.Join(a.dir, "dir"))
	if status != 0 || out != "odd\n#!/bin/sh\necho ran\n" || !strings.Contains(errout, "2 symbolic links") {
		a.t.Errorf("a job over it: status %d, %q, %q", status, out, errout)
	}
	a.gives("odd\n", "--map", "exec:cat", "--in", odd)
}
