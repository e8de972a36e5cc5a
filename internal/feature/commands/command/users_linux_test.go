//go:build e2e

package command

import (
	"errors"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/feature/sandbox"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// asUser defines a shell function that runs a command as the user 999.
const asUser = `set -e; user() { setpriv --reuid 999 --regid 999 --clear-groups "$@"; }; `

func newPoolWithUsers(t *testing.T) *confinedPool {
	t.Parallel()
	c := newConfinedPool(t, "all")
	hasAllIDs := strings.Contains(string(must(os.ReadFile("/proc/self/uid_map"))), "4294967295")
	if os.Geteuid() == 0 && hasAllIDs && !c.policy.Layers.Users {
		t.Fatalf("root has no further users: %s", c.policy.Layers.NoUsers)
	}
	if err := sandbox.ProbeImages(c.Dir, true); err != nil || !c.policy.Layers.Users {
		needs.NotRun(t, "this user cannot run images with further users: %v", err)
	}
	c.image = newImage(t, "data/file=", "etc/own=")
	return c
}

func ownerOf(path string) uint32 { return must(os.Stat(path)).Sys().(*syscall.Stat_t).Uid }

func TestImageSwitchesUsers(t *testing.T) {
	c := newPoolWithUsers(t)
	c.wantInImage(t, asUser+`id -u; chown -R 999:999 /data; chown 70000 /data/file; user sh -c :; stat -c %u:%g /data/file
		user sh -ec 'for dir in /data /tmp /dev/shm $TMPDIR; do echo >$dir/new; done; chown 999 /data/new; chmod 4755 /data/new'
		stat -c %a /data/new; ! user sh -c 'echo >/etc/own || chown 999 /etc/own || chown 0 /data/new' 2>/dev/null`, "0\n999:999\n755\n")

	e := shellcmd.Command{Command: asUser + `chown 999 .; user sh -c 'umask 77; mkdir out; id -u >out/id; sleep 600 &'`, Returns: []string{"out/id"}}
	if got := c.inImage(t, Setup{}, nil, e, shellcmd.Command{Command: "stat -c %u ."}); got != "999\n0\n" {
		t.Errorf("the returned file and the owner of the next directory are %q", got)
	}
	c.wantNoFiles(t)
}

func TestImageUsersAreNotTheMachines(t *testing.T) {
	c := newPoolWithUsers(t)
	theirs := c.shared + "/theirs"
	must(0, errors.Join(os.WriteFile(theirs, []byte("private"), 0o600), os.Chown(theirs, 999, 999), os.Chmod(c.shared, 0o777)))
	c.wantInImage(t, asUser+`cat $READABLE; cd $SHARED; echo >roots; chown 999 roots; chown 0 theirs; user mkdir users back; chown 0 back
		! (cat theirs || user cat theirs || chmod 644 theirs || chown 999 $READABLE || echo >$READABLE) 2>/dev/null`,
		"text", "READABLE="+c.readable, "SHARED="+c.shared)
	for name, want := range map[string]uint32{"roots": 0, "back": 0, "theirs": 999, "users": 2_100_000_999} {
		if got := ownerOf(c.shared + "/" + name); got != want {
			t.Errorf("%s belongs to %d, want %d", name, got, want)
		}
	}
}

func TestImageRunsWithoutFurtherUsers(t *testing.T) {
	c := newPoolWithUsers(t)
	c.policy.Layers.Users = false
	c.wantInImage(t, asUser+`chown 999 /data; stat -c %u /data; ! user id 2>/dev/null`, "0\n")
}

func TestImageWithUsersKeepsItsWorkspace(t *testing.T) {
	c := newPoolWithUsers(t)
	setup := shipping(subprocess.File{Name: "input", Path: c.readable})
	setup.Files.Owner = "job"
	describe := shellcmd.Command{Command: "stat -c '%i %w' .; stat -c %u input"}
	first := c.inImage(t, setup, nil, describe, shellcmd.Command{Command: asUser + "chown 999 input; user sh -c :"})
	if second := c.inImage(t, setup, nil, describe); first != second || !strings.HasSuffix(second, "\n0\n") {
		t.Errorf("the directory and the input's owner were %q, and then %q", first, second)
	}
}

func TestImageOwnersWaitForASwitch(t *testing.T) {
	c := newPoolWithUsers(t)
	c.wantInImage(t, asUser+`mkdir a /dev/shm/a; chown 999 a /dev/shm/a /data/file; chown :7 a; mv a b
		show() { stat -c %u:%g b /dev/shm/a /data/file; }; show; user sh -c :; show; chown 5 b; stat -c %u b`,
		"0:0\n0:0\n0:0\n999:7\n999:0\n999:0\n5\n")
}

func TestImageUsersReadInputsAndReopenStreams(t *testing.T) {
	c := newPoolWithUsers(t)
	setup := shipping(subprocess.File{Name: "input", Path: c.readable})
	e := shellcmd.Command{Dir: "a/b", Command: asUser + `user sh -c 'cat $PWD/input >/dev/stdout'`}
	if got := c.inImage(t, setup, nil, e); got != "text" {
		t.Errorf("got %q", got)
	}
}

// The files are only opened, so a failure changes no setting.
func TestImageUsersCannotOpenSettings(t *testing.T) {
	c := newPoolWithUsers(t)
	c.wantInImage(t, `for file in /proc/self/oom_score_adj /proc/sys/kernel/hostname /sys/devices/system/cpu/uevent
		do (: >>$file) 2>/dev/null && echo $file; done; echo tried`, "tried\n")
}

// dropRoot precedes shell code that the command's first process runs as the user 999.
const dropRoot = "exec setpriv --reuid 999 --regid 999 --clear-groups sh -ec "

func TestImageCommandThatDropsRootGetsItsDirectories(t *testing.T) {
	c := newPoolWithUsers(t)
	setup := shipping(subprocess.File{Name: "input", Path: c.readable})
	setup.Files.Owner = "job"
	describe := shellcmd.Command{Dir: "a", Command: "stat -c '%i %w %u' .. . input"}
	before := c.inImage(t, setup, nil, describe)

	e := shellcmd.Command{Dir: "a", Command: dropRoot + `'echo >../new; echo >$HOME/new; stat -c %a:%u . input >out'`, Returns: []string{"a/out"}}
	if got, want := c.inImage(t, setup, nil, e, describe), "755:999\n644:0\n"+before; got != want {
		t.Errorf("got %q, want %q", got, want)
	}

	e = shellcmd.Command{Dir: "a", Command: "cd ..; mv a b; ln -s " + c.shared + " a; " + dropRoot + "'stat -Lc %u a'"}
	if got := c.inImage(t, Setup{}, nil, e); got != "0\n" {
		t.Errorf("the owner of a link's target is %q", got)
	}
}

func TestImageSubprocessThatDropsRootGetsAHint(t *testing.T) {
	c := newPoolWithUsers(t)
	got := c.inImage(t, Setup{}, nil, shellcmd.Command{Command: asUser + "user mkdir out; echo done"})
	if !strings.Contains(got, "chown -R USER") {
		t.Errorf("got %q", got)
	}
}
