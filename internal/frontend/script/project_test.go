package script

import (
	"bufio"
	"bytes"
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/core/data/bundlefile"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
)

// laptop creates a home with the project lab and some data, and changes to the project. It returns their parent.
func laptop(t *testing.T) string {
	t.Helper()
	top, _ := filepath.EvalSymlinks(t.TempDir())
	for name, text := range map[string]string{
		"user/lab/.gitignore": "big/\n", "user/lab/.env": "", "user/lab/.venv/pyvenv.cfg": "", "user/lab/.venv/bin/activate": "",
		"user/lab/main.py": "", "user/lab/.config": "", "user/lab/big/x": "", "user/notes/a.txt": "", "data/set/1.fq": "",
	} {
		name = filepath.Join(top, name)
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("HOME", top+"/user")
	t.Chdir(top + "/user/lab")
	return top
}

// buildCode builds a job for a script in the working directory, and returns it with its first command.
func buildCode(t *testing.T, o Options, code string) (*Job, *shellcmd.Command) {
	t.Helper()
	if err := os.WriteFile("run.sh", []byte("#!/bin/bash\n"+code), 0o700); err != nil {
		t.Fatal(err)
	}
	spool, err := bundlefile.NewSpool()
	if err != nil {
		t.Fatal(err)
	}
	defer spool.Close()
	o.Words = []string{"run.sh"}
	job, err := planAndPack(o, spool, func(text string) { t.Error(text) })
	if err != nil {
		t.Fatal(err)
	}
	data, err := os.ReadFile(spool.Name())
	if err != nil {
		t.Fatal(err)
	}
	e, err := shellcmd.Read(bufio.NewReader(bytes.NewReader(data[job.Spec.Stages[0].Pieces[0][0][0]:])))
	if err != nil {
		t.Fatal(err)
	}
	return job, e
}

func flagsOf(unsent []Unsent, top string) string {
	var flags []string
	for _, u := range unsent {
		flags = append(flags, u.Flags...)
	}
	return strings.ReplaceAll(strings.Join(flags, " "), top, "")
}

func TestProjectKeepsItsPaths(t *testing.T) {
	top := laptop(t)
	if err := os.Symlink("user/lab", top+"/link"); err != nil {
		t.Fatal(err)
	}
	t.Chdir(top + "/link")
	job, e := buildCode(t, Options{Project: true, Files: []string{top + "/data/set", "../notes/a.txt"}}, "")
	var files, places []string
	for _, f := range e.Files {
		files = append(files, f.Name)
	}
	for _, p := range e.Places {
		places = append(places, p.Name+"@"+strings.TrimPrefix(p.Path, top))
	}
	want := "data/set data/set/1.fq user user/lab user/lab/.config user/lab/.gitignore user/lab/main.py user/lab/run.sh user/notes/a.txt"
	if got := strings.Join(files, " "); got != want {
		t.Errorf("the files are %s", got)
	}
	want = "user/lab@/user/lab user/lab@/link data/set@/data/set user/notes/a.txt@/user/notes/a.txt user/notes/a.txt@~/notes/a.txt"
	if got := strings.Join(places, " "); got != want {
		t.Errorf("the places are %s", got)
	}
	for name, want := range map[string]string{"out": "out", "_" + top + "/data/set/out": top + "/data/set/out", "_/etc/passwd": "_/etc/passwd"} {
		if got := job.Local(name); got != want || !job.Admits(0, shellcmd.File{Name: name}) {
			t.Errorf("%s goes to %s", name, got)
		}
	}
	if job.Admits(0, shellcmd.File{Name: "_" + top + "/data/set/link", Link: "../other"}) {
		t.Error("a link may lead out of a directory that was sent")
	}
	job.Returns[0] = []shellcmd.Return{{Base: "out"}}
	for nodes, want := range map[int]bool{0: false, 2: true} {
		job.Spec.Ranks.Nodes = nodes
		for _, name := range []string{"meshnode-rank-1/out", "meshnode-rank-1/_" + top + "/data/set/out"} {
			if job.Admits(0, shellcmd.File{Name: name}) != want || job.Local(name) != name {
				t.Errorf("with %d nodes, %s goes to %s", nodes, name, job.Local(name))
			}
		}
	}
}

func TestOnlyProjectsAndSlurmScriptsHavePlaces(t *testing.T) {
	top := laptop(t)
	files := []string{top + "/data/set"}
	for _, c := range []struct {
		slurm  bool
		code   string
		places int
	}{{false, "", 0}, {true, "", 2}, {true, "sudo true", 0}} {
		job, e := buildCode(t, Options{Slurm: c.slurm, Files: files}, c.code)
		if says := strings.Contains(strings.Join(job.Notes, " "), "mentions sudo"); says != (c.code != "") {
			t.Errorf("%+v: the notes are %q", c, job.Notes)
		}
		hasData := slices.ContainsFunc(e.Files, func(f shellcmd.File) bool { return f.Name == "set/1.fq" })
		if len(e.Places) != c.places || !hasData || c.places > 0 && !e.Places[1].Own.IsAt(files[0]) {
			t.Errorf("%+v: got the places %v and the files %v", c, e.Places, e.Files)
		}
	}
}

func TestUnsentPaths(t *testing.T) {
	top := laptop(t)
	plain, project := Options{}, Options{Project: true}
	slurm := Options{Slurm: true, FilesImplied: true, Files: []string{"main.py", "big"}}
	for _, c := range []struct {
		o          Options
		code, want string
	}{
		{plain, "python3 </dev/null >out; /bin/ls /tmp /usr/bin ~ .. missing; echo big; . .venv/bin/activate", ""},
		{plain, "cd TOP/user/lab", "--project"},
		{plain, "wc big/$1 big", "--file big"},
		{Options{Returns: []string{"big"}}, "wc big/x", ""},
		{slurm, "cd TOP/user/lab; python3 main.py big/x", ""},
		{slurm, "wc .config", "--project"},
		{slurm, "wc .env TOP/user/lab/.config", "--project --file .env --project"},
		{project, "wc big TOP/user/lab/big/x", "--file big"},
		{Options{Project: true, Files: []string{"big"}}, "date >TOP/user/x; cp a ..", ""},
		{slurm, "cd ~/lab", "--project"},
		{Options{Slurm: true, Files: []string{top + "/user/notes"}}, "wc TOP/user/notes/a.txt ../notes", "--file ../notes"},
		{project, "cd ~/lab; wc .config", ""},
		{project, "wc big/x $HOME/notes/a.txt", "--file big/x --file /user/notes/a.txt"},
		{project, "D=TOP/data; wc $D/set/*.fq", "--file '/data/set/*.fq'"},
		{project, "date >big/new", "--file big"},
		{project, "mkdir -p big /tmp/meshnode-none/x; date >big/new", ""},
		{project, "mkdir -p TOP/data/out; date >TOP/data/out/x", "--return /data/out/"},
		{Options{Project: true, Returns: []string{top + "/data/out/"}}, "mkdir -p TOP/data/out; date >TOP/data/out/x", ""},
		{Options{Project: true, Files: []string{top + "/data", "../notes"}}, "wc TOP/data/set/* ~/notes/a.txt ../notes >TOP/data/x", ""},
	} {
		job, _ := buildCode(t, c.o, strings.ReplaceAll(c.code, "TOP", top))
		if got := flagsOf(job.Unsent, top); got != c.want {
			t.Errorf("%s: suggested %q; want %q", c.code, got, c.want)
		}
	}
}

func TestMissedPaths(t *testing.T) {
	top := laptop(t)
	job, _ := buildCode(t, Options{}, "cc -o .config; ./.config")
	list := func(names ...string) (stderr string) {
		for _, name := range names {
			name = top + "/data/" + name
			if err := cmp.Or(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, nil, 0o600)); err != nil {
				t.Fatal(err)
			}
			stderr += "wc: " + name + ": No such file or directory\n"
		}
		return stderr
	}
	for stderr, want := range map[string]string{
		list("set/1.fq", "set/2.fq", "set/3.fq"):                          "--project --file /data/set",
		list("s/1/x", "s/2/x", "s/3/x", "s/4/x"):                          "--project --file /data/s",
		list(".keys/a", ".keys/b"):                                        "--project --file /data/.keys/a --project --file /data/.keys/b",
		"sh: ./.config: not found\nsh: main.py: not found":                "",
		top + "/data/set/1.fq: line 3: R: not found":                      "",
		"FileNotFoundError: [Errno 2] No such file or directory: 'big/x'": "--file big/x",
		"ls: big: No such file or directory":                              "--file big",
		"cat: " + top + "/data/set/1.fq: No such file or directory":       "--project --file /data/set/1.fq",
		"run.sh: 1: cannot create big/new: Directory nonexistent":         "--file big",
		"the big one was not found\nreading big/x":                        "",
	} {
		if got := flagsOf(job.Missed(stderr, map[string]bool{"main.py": true}), top); got != want {
			t.Errorf("%s: suggested %q; want %q", stderr, got, want)
		}
	}
	stderr, returned := "cannot create big/new: Directory nonexistent", map[string]bool{"big/x": true}
	if missed := job.Missed(stderr, returned); len(missed) > 0 || !job.MissedOwn(stderr, returned) {
		t.Errorf("it does not know that the job has returned the directory, and suggests %v", missed)
	}
	job, _ = buildCode(t, Options{Files: []string{"big"}}, "true")
	if job.MissedOwn("cat: big/typo: No such file or directory", returned) {
		t.Error("it blames another rank for a file in a directory that was sent")
	}
}

func TestSuggestedFlagsAreAccepted(t *testing.T) {
	top := laptop(t)
	t.Chdir(top + "/data/set")
	code := "mkdir " + top + "/data/out; date >../log; cp a .."
	job, _ := buildCode(t, Options{Project: true}, code)
	if got := flagsOf(job.Unsent, top); got != "--return /data/out/ --return ../log" {
		t.Errorf("beside the project, it suggests %q", got)
	}
	if got := flagsOf(job.Missed("mkdir: cannot create directory '"+top+"/data/out/': "+readOnlyText, nil), top); got != "--return /data/out/" {
		t.Errorf("after the failure, it suggests %q", got)
	}
	buildCode(t, Options{Project: true, Returns: []string{top + "/data/out/", "../log"}}, code)

	t.Chdir(top + "/user")
	job, _ = buildCode(t, Options{Slurm: true}, "wc "+top+"/data/set/1.fq >"+top+"/data/new")
	if got := flagsOf(job.Unsent, top); got != "--file /data/set/1.fq" || len(job.Unsent) != 2 {
		t.Errorf("in the home, it suggests %q for %v", got, job.Unsent)
	}
}

func TestMissedSoftwareCanBeSent(t *testing.T) {
	laptop(t)
	for local, want := range map[string]bool{"/opt/site/run": true, "/usr/local/bin/run": true, "/opt": false, "/usr/local/bin": false, "/usr/bin/run": false} {
		if (&finder{certain: true}).isData(local) != want || (&finder{}).isData(local) {
			t.Errorf("%s: want %t after a failure, and false before", local, want)
		}
	}
}

func TestLogOutsideTheProjectReturnsThere(t *testing.T) {
	top := laptop(t)
	const log = "../../data/set/job.out"
	for _, files := range [][]string{nil, {top + "/data"}} {
		adapt := func(e *shellcmd.Command, _ int) { e.Stdout = filepath.Join(e.Dir, log) }
		o := Options{Project: true, Files: files, Logs: []string{log}, Adapt: adapt}
		job, e := buildCode(t, o, "")
		name := "_" + top + "/data/set/job.out"
		if job.Local(name) != name[1:] || len(e.Returns) != 2 || len(e.Places) != 1+len(files) {
			t.Errorf("with %q, the log goes to %s; the returns are %q, and the places %v", files, job.Local(name), e.Returns, e.Places)
		}
	}
}

func TestProjectGuessesOnlyAboutOutsidePaths(t *testing.T) {
	top := laptop(t)
	job, _ := buildCode(t, Options{Project: true}, "")
	stderr := "cannot create big/new: Directory nonexistent\nwc: " + top + "/data/set: No such file or directory"
	if got := flagsOf(job.Missed(stderr, nil), top); got != "--file /data/set" {
		t.Errorf("it suggests %q", got)
	}
}
