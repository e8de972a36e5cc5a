//go:build e2e

package command

import (
	"crypto/rand"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// inventory prints what a command can find of an earlier one. A time matters only if it is one that litter sets.
const inventory = `exec 2>&1
	find . "$HOME" "$TMPDIR" /dev/shm/$NAME -printf '%f %y %m %TY %AY\n' | sed 's/^[0-9]* d/work d/; s/ 2001\| 2099/ set/g; s/ 2[0-9]*//g'
	stat -c '%a' ..; find /tmp/ /var/tmp/ .. -maxdepth 1 -name "$NAME*"
	ulimit -a; umask; nice; env | grep -c "$NAME"
	grep -E 'Cpus_allowed:|SigIgn|Seccomp_filters' /proc/self/status; cat /proc/self/oom_score_adj
	cat /proc/[0-9]*/cmdline 2>/dev/null | grep -c "$NAME-[p]rocess"
	grep -c "$NAME" /proc/net/unix
	if [ -e /dev/pts/ptmx ] && [ $PPID = 1 ]; then
		cat /proc/sysvipc/shm /proc/sysvipc/sem /proc/net/tcp /proc/self/mountinfo | wc -l; ls /dev/pts; stat -c %a /tmp /dev/shm
	fi`

func TestSandboxHasNothingOfEarlierCommands(t *testing.T) {
	needs.Tools(t, "python3", "ipcmk", "renice", "taskset")
	const listener = `python3 -c '
import os, socket, sys, time
for family, address in (socket.AF_UNIX, "\0" + sys.argv[1]), (socket.AF_INET, ("127.0.0.1", 0)):
    try:
        server = socket.socket(family)
        server.bind(address)
        server.listen()
        server.detach()
    except OSError:
        pass
if os.fork() == 0:
    os.setsid()
    time.sleep(600)' $NAME-process >/dev/null 2>&1`
	// A command that changes nothing beside its working directory must pass the sandbox on, or this would test little.
	litter := map[string]bool{
		"touch a .b; mkdir c; ln -s / d":           true,
		"ulimit -n 50; umask 777; export A=$NAME":  true,
		"touch -a -d 2099-06-01 .":                 true,
		"ls -R $HOME $TMPDIR ..":                   true,
		"ipcmk -M 56; ipcmk -S 1":                  true,
		"setsid sh -c 'sleep 600' $NAME-process &": true,
		listener: true,
		"for t in $(ls /proc/$PPID/task); do renice -n 19 $t; taskset -p 1 $t; done; echo 0 >/proc/$PPID/oom_score_adj": true,

		"chmod 755 .": false, "touch $HOME/a": false, "mkdir $TMPDIR/a": false, "touch $TMPDIR/a; rm $TMPDIR/a": false,
		"touch /tmp/$NAME /var/tmp/$NAME.2 /dev/shm/$NAME ../$NAME.3": false,
		"chmod 777 $HOME":            false,
		"chmod 0 $TMPDIR":            false,
		"chmod 777 .. /dev/shm /tmp": false,
		"touch -d 2001-06-01 $HOME":  false, "touch -a -d 2001-06-01 $TMPDIR": false, "touch -d 2001-06-01 .": false,
		"touch -a -d 2099-06-01 $HOME":   false,
		"rmdir $TMPDIR; ln -s / $TMPDIR": false, "mv $TMPDIR $HOME/moved; mkdir -m 700 $TMPDIR": false,
	}
	inEachMode(t, func(t *testing.T, c *confinedPool) {
		setup := Setup{Sandbox: c.policy, Job: "a"}
		name := "NAME=left" + rand.Text() + "; "
		want := c.output(t, setup, name+inventory)
		for text, passesOn := range litter {
			if !c.policy.Layers.Namespaces && strings.Contains(text, "chmod 777 ..") {
				continue // those are the machine's
			}
			isSame := c.begin(t, setup)
			c.output(t, setup, name+text+"\ntrue")
			if !passesOn {
				isSame = "true"
			}
			if got := c.output(t, setup, name+isSame+" || echo the sandbox is new; "+inventory); got != want {
				t.Errorf("after %s, a command finds:\n%s\nwant:\n%s", text, got, want)
			}
		}
	})
}

// replaceOwnDirs prints the names of the command's working directory and home, if it can move them.
const replaceOwnDirs = `for dir in "$` + subprocess.DirVar + `" "$HOME"; do test -d "$dir" || echo "$dir is missing"
	if mv -T "$dir" "$dir.moved" 2>/dev/null; then echo "$dir"; fi; done`

func TestSandboxWithPlacesIsNotReused(t *testing.T) {
	withPlaces(t, func(t *testing.T, c *confinedPool) {
		if c.policy == nil {
			return // it has no sandbox to reuse
		}
		plain := shellcmd.Command{Command: "test -e /placed && echo placed; true"}
		placed := plain
		placed.Dir, placed.Places = "proj", []shellcmd.Place{{Path: "/placed", Name: "proj"}}
		moving := placed
		moving.Command = replaceOwnDirs

		got := c.outcomes(t, Setup{Sandbox: c.policy, Job: "a"}, plain, placed, plain, moving)
		for i, want := range []string{"", "placed\n", "", ""} {
			if got[i].out != want || got[i].exit != 0 {
				t.Errorf("command %d: %+v, want the output %q", i, got[i], want)
			}
		}
	})
}

func TestSandboxImagePinsItsDirectories(t *testing.T) {
	withImages(t, func(t *testing.T, c *confinedPool) {
		c.image = newImage(t)
		c.wantInImage(t, replaceOwnDirs, "")
	})
}
