//go:build e2e

package command

import (
	"bufio"
	"cmp"
	"crypto/rand"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/feature/sandbox"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// inProject runs a command in the directory proj, which has the file in, beside the directory data.
func (c *confinedPool) inProject(t *testing.T, text string, places ...shellcmd.Place) (string, *shellcmd.Outcome) {
	t.Helper()
	return c.inProjectWith(t, nil, text, places...)
}

// inProjectWith is like inProject for a job with variables.
func (c *confinedPool) inProjectWith(t *testing.T, env []string, text string, places ...shellcmd.Place) (string, *shellcmd.Outcome) {
	t.Helper()
	out, end := c.runInProject(t, env, &shellcmd.Command{Command: text, Places: places})
	if end.Failed() {
		t.Errorf("%s failed: %s %q", text, end.Text(), end.Warnings)
	}
	return out, end
}

// inWholeProject is like inProject for a user who expects every write back. The command may fail.
func (c *confinedPool) inWholeProject(t *testing.T, text string, places ...shellcmd.Place) (string, *shellcmd.Outcome) {
	t.Helper()
	return c.runInProject(t, nil, &shellcmd.Command{Command: text, Places: places, Choice: shellcmd.Whole})
}

func (c *confinedPool) runInProject(t *testing.T, env []string, e *shellcmd.Command) (string, *shellcmd.Outcome) {
	t.Helper()
	e.Dir = "proj"
	e.Files = []shellcmd.File{{Name: "proj/in", Size: 2}, {Name: "data/set", Size: 2}}
	run := subprocess.Run{Program: Batch{Setup: Setup{Sandbox: c.policy, Image: c.image}}}
	if c.policy == nil && c.image == nil {
		run.Env = []string{"HOME=" + c.shared}
	}
	run.Env = append(run.Env, env...)
	r := runWith(t, c.Pool, run, string(shellcmd.Append(nil, e))+"i\nd\n")
	wantKind(t, r, "")
	var out strings.Builder
	end := must(shellcmd.ReadReport(bufio.NewReader(strings.NewReader(r.Out)), shellcmd.Sink{Stdout: &out, Stderr: io.Discard}))
	return out.String(), end
}

// withPlaces runs a test in the sandboxes that have namespaces, and without a sandbox.
func withPlaces(t *testing.T, test func(*testing.T, *confinedPool)) {
	for _, mode := range []string{"all", "WSL", ""} {
		t.Run(cmp.Or(mode, "unconfined"), func(t *testing.T) {
			t.Parallel()
			c := newConfinedPool(t, cmp.Or(mode, "all"))
			if !c.policy.Layers.Namespaces {
				needs.NotRun(t, "places need namespaces: %s", c.policy.Layers.NoNamespaces)
			}
			if mode == "" {
				c.policy = nil
			}
			test(t, c)
		})
	}
}

func TestSandboxPlacesFiles(t *testing.T) {
	withPlaces(t, func(t *testing.T, c *confinedPool) {
		for _, parent := range []string{"/", "/usr/local", "/dev/shm", t.TempDir()} {
			top := filepath.Join(parent, "meshnode-test-"+rand.Text())
			out, end := c.inProject(t, `set -e; pwd; cd -P $PWD; pwd; cat in ../data/set ~/set $PWD/in; echo "$MESHNODE_PLACES" | wc -l
				touch out ../data/out .venv/python; chmod 700 out; test -x /usr/bin/env`,
				shellcmd.Place{Name: "proj", Path: top + "/a/proj"}, shellcmd.Place{Name: "proj", Path: top + "/link"},
				shellcmd.Place{Name: "data", Path: top + "/a/data"}, shellcmd.Place{Name: "data/set", Path: "~/set"},
				shellcmd.Place{Path: top + "/link/.venv"})
			if want := top + "/link\n" + top + "/a/proj\ni\nd\nd\ni\n5\n"; out != want || len(end.Warnings) > 0 {
				t.Errorf("printed %q with the warnings %q; want %q", out, end.Warnings, want)
			}
			if left := strings.Join(end.Left, " "); left != "../data/out out" {
				t.Errorf("the changes are %q", left)
			}
			if _, err := os.Lstat(top); err == nil || len(must(os.ReadDir(c.shared))) > 0 {
				t.Errorf("a mount point for %s is on the machine's disk", top)
			}
			c.inProject(t, "! test -e "+top)
		}
		if left := must(filepath.Glob(filepath.Join(c.Dir, "tasks", "*", "*"+stagingSuffix))); len(left) > 0 {
			t.Errorf("the commands left %q", left)
		}
	})
}

func TestSandboxPlacesHideNothingVital(t *testing.T) {
	withPlaces(t, func(t *testing.T, c *confinedPool) {
		for _, path := range []string{"/", "/usr", "/bin", "/lib/x", "/tmp", "/dev", "/proc/self/x", "/etc/x", c.Dir} {
			out, end := c.inProject(t, "cat in ../data/set", shellcmd.Place{Name: "proj", Path: path})
			if out != "i\nd\n" || len(end.Warnings) != 2 || !strings.HasSuffix(end.Warnings[1], "instead of "+path) {
				t.Errorf("at %s: printed %q with the warnings %q", path, out, end.Warnings)
			}
		}
		c.inProjectWith(t, []string{"HOME=/etc"}, "! test -e /etc/x", shellcmd.Place{Name: "proj", Path: "/etc/x"})
		// The relative path of a refused place must still work.
		c.inProject(t, "cat ../data/set /nowhere/proj/in", shellcmd.Place{Name: "proj", Path: "/nowhere/proj"}, shellcmd.Place{Name: "data", Path: "/etc"})
	})
}

func TestSandboxPlacesNeverCoverEachOther(t *testing.T) {
	withPlaces(t, func(t *testing.T, c *confinedPool) {
		must(0, os.MkdirAll(c.shared+"/dir/inner", 0o700))
		must(0, os.Symlink("dir", c.shared+"/link"))
		inner, outer := shellcmd.Place{Name: "proj", Path: c.shared + "/dir/inner"}, shellcmd.Place{Name: "data", Path: c.shared + "/link"}
		out, end := c.inProject(t, "cat "+inner.Path+"/in", inner, outer)
		if out != "i\n" || len(end.Warnings) == 0 || !strings.Contains(end.Warnings[0], "leads into it") {
			t.Errorf("printed %q with the warnings %q", out, end.Warnings)
		}
	})
}

func TestSandboxPlacesCoverOnlyCopies(t *testing.T) {
	withPlaces(t, func(t *testing.T, c *confinedPool) {
		own, stale := filepath.Join(c.shared, "own"), filepath.Join(c.shared, "stale")
		for _, dir := range []string{own, stale} {
			must(0, os.Mkdir(dir, 0o700))
			must(0, os.WriteFile(dir+"/in", []byte("node\n"), 0o600))
		}
		origin := shellcmd.MarkOrigin(own)
		later := *origin
		later.Changed++
		for _, p := range []struct {
			path   string
			origin *shellcmd.Origin
			want   string
		}{{own, origin, "i\nnode\n"}, {stale, origin, "i\ni\n"}, {own, &later, "i\ni\n"}, {own, nil, "i\ni\n"}} {
			out, end := c.inProject(t, "cat in "+p.path+"/in", shellcmd.Place{Name: "proj", Path: p.path, Own: p.origin})
			if out != p.want || len(end.Warnings) > 0 {
				t.Errorf("%+v: printed %q with the warnings %q", p, out, end.Warnings)
			}
		}
	})
}

func TestSandboxPlacesLetPlainScriptsRename(t *testing.T) {
	withPlaces(t, func(t *testing.T, c *confinedPool) {
		dir := shellcmd.Place{Name: "proj", Path: "/nowhere/proj", Own: &shellcmd.Origin{}}
		// A hard link needs one mount, as a rename does, and ln has no fallback.
		text := `cat /nowhere/proj/in && ln in "$MESHNODE_FOLDER/in"`
		if c.policy != nil {
			text += ` && ln in "$TMPDIR/in" && ln in ~/in`
		}
		c.inProject(t, text, dir)
		if out, _ := c.inProject(t, "pwd", dir, shellcmd.Place{Path: dir.Path + "/.venv"}); out != dir.Path+"\n" {
			t.Errorf("a script with an environment in its directory started in %s", out)
		}
	})
}

func TestCheckpointIsInThePlaceOfItsDirectory(t *testing.T) {
	script := &task{Task: &subprocess.Task{}, Setup: &Setup{Script: &Script{}}}
	l := script.layoutOf(&shellcmd.Command{Places: []shellcmd.Place{{Name: ".", Path: "/proj"}}})
	if got, _ := shellcmd.LookupEnv(l.Env, shellcmd.CheckpointVar); got != "/proj/"+shellcmd.CheckpointPath {
		t.Errorf("the checkpoint is %q", got)
	}
}

func TestSandboxPlacesReportWhatIsLostBesideThem(t *testing.T) {
	withPlaces(t, func(t *testing.T, c *confinedPool) {
		const top = "/var/meshnode-test" // a temporary directory would have only scratch files
		_, end := c.inWholeProject(t, "mkdir ../results", shellcmd.Place{Name: "proj", Path: top + "/proj"})
		if _, err := os.Lstat(top); err == nil {
			t.Errorf("the command has created %s on the node", top)
		}

		// A place gives no rights beside it, and only root outside a sandbox may write to /var.
		if mayWrite := c.policy == nil && os.Getuid() == 0; !mayWrite {
			if end.Exit != 1 || end.Reason != "" {
				t.Errorf("mkdir was not denied: the status is %d, and the reason %q", end.Exit, end.Reason)
			}
			return
		}
		if end.Exit != 0 || !strings.HasPrefix(end.Reason, "it wrote "+top+"/results, which cannot come back") {
			t.Errorf("the status is %d, and the reason %q", end.Exit, end.Reason)
		}
	})
}

func TestSandboxPlacesKeepTheCommandsRights(t *testing.T) {
	withPlaces(t, func(t *testing.T, c *confinedPool) {
		text := `grep '^Cap[EA]' /proc/self/status; id -u; cat ` + c.secret + `; cat ` + c.readable + `; echo x >>` + c.readable + ` && echo wrote
			printf text >` + c.readable + `; touch ` + c.shared + `/new && echo shared; ls /proc/self/fd; true`
		without, _ := c.inProject(t, text)
		with, end := c.inProject(t, text, shellcmd.Place{Name: "proj", Path: filepath.Dir(c.secret) + "/proj"}, shellcmd.Place{Path: "/nowhere"})
		if with != without || len(end.Warnings) > 0 {
			t.Errorf("printed %q with places and %q without; the warnings are %q", with, without, end.Warnings)
		}
		if c.policy != nil {
			c.inProject(t, "! touch /x && ! touch /nowhere/x", shellcmd.Place{Name: "proj", Path: "/nowhere/proj"})
		}
	})
}

func TestSandboxWithoutNamespacesSaysThatPathsDiffer(t *testing.T) {
	c := newConfinedPool(t, "Landlock")
	out, end := c.inProject(t, "cat in ../data/set; echo $MESHNODE_PLACES", shellcmd.Place{Name: "proj", Path: "/nowhere/proj"})
	if out != "i\nd\n\n" || len(end.Warnings) != 2 || !strings.Contains(end.Warnings[0], "no namespaces") {
		t.Errorf("printed %q with the warnings %q", out, end.Warnings)
	}
}

// BenchmarkTrueWithPlaces is the counterpart of BenchmarkTrue and BenchmarkTrueInSandbox.
func BenchmarkTrueWithPlaces(b *testing.B) {
	c := newConfinedPool(b, "all")
	e := &shellcmd.Command{Command: "true", Dir: "proj", Places: []shellcmd.Place{{Name: "proj", Path: "/nowhere/proj"}}}
	for name, policy := range map[string]*sandbox.Policy{"confined": c.policy, "unconfined": nil} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				wantKind(b, runWith(b, c.Pool, subprocess.Run{Program: Batch{Setup: Setup{Sandbox: policy}}}, string(shellcmd.Append(nil, e))), "")
			}
		})
	}
}

func TestSandboxlessScriptWritesBesideItsPlace(t *testing.T) {
	c := newConfinedPool(t, "all")
	if !c.policy.Layers.Namespaces {
		needs.NotRun(t, "places need namespaces: %s", c.policy.Layers.NoNamespaces)
	}
	c.policy = nil
	parent := t.TempDir()
	place := shellcmd.Place{Name: "proj", Path: parent + "/u/proj", Own: shellcmd.MarkOrigin(t.TempDir())}
	_, end := c.inWholeProject(t, "set -e; cd "+parent+"; cat u/proj/in >file; mkdir u/dir; ln -s ../../file u/dir/link", place)
	if got, err := os.ReadFile(parent + "/u/dir/link"); string(got) != "i\n" {
		t.Errorf("the node has %q, %v", got, err)
	}
	if target, err := os.Readlink(parent + "/u/dir/link"); target != "../../file" {
		t.Errorf("the node's link leads to %q, %v", target, err)
	}
	if _, err := os.Lstat(parent + "/u/proj/in"); err == nil {
		t.Error("the node has kept a file of the place itself")
	}
	if end.Failed() || len(end.Warnings) > 0 { // what is in a temporary directory is scratch
		t.Errorf("it has ended with %q and the warnings %q", end.Reason, end.Warnings)
	}
}
