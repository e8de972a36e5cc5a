//go:build e2e

package main_test

import (
	"fmt"
	"regexp"
	"testing"

	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// TestSystemsBooted follows the Debian package through its life on a machine with systemd, cgroup v2 and
// AppArmor 4, in the hands of an ordinary user. The subtests share one machine.
func TestSystemsBooted(t *testing.T) {
	needs.Systems(t)
	binary, err := testBinary()
	if err != nil {
		t.Fatal(err)
	}
	deb := packageForDebian(t, binary)
	g := newBootedGuest(t)
	g.upload(deb)
	g.upload("testdata/guest/exceed.py")

	g.installPackage()
	g.installService()
	if t.Failed() {
		return
	}

	step := func(name string, body func()) {
		t.Run(name, func(sub *testing.T) {
			g.t = sub
			defer func() { g.t = t }()
			body()
			if sub.Failed() {
				g.must("journalctl --no-pager --lines 30 _COMM=meshnode")
			}
		})
	}
	step("limits", g.exceedLimits)
	step("apparmor", g.fixAppArmor)
	step("upgrade", g.keepScripts)
	step("restarts", g.surviveRestarts)
	step("kinds", g.limitOtherKinds)
	step("system", g.limitSystemService)
	step("removal", g.removePackage)
}

const (
	guestProfiles = "sudo cat /sys/kernel/security/apparmor/profiles"
	guestNodePID  = "systemctl --user show --value --property MainPID meshnode"
	inScriptGroup = `0::/.*\.service/scripts/\w+$`
)

func (g *bootedGuest) installPackage() {
	g.must("sudo dpkg --install meshnode.deb; stat -c %U:%a /usr/bin/meshnode", "^root:755$")
	g.must("/sbin/apparmor_parser --version; sudo apparmor_parser --skip-kernel-load --skip-cache /usr/share/meshnode/usr.bin.meshnode",
		`parser version 4\.`)
	g.must(guestProfiles, `^usr.bin.meshnode \(unconfined\)`)
}

func (g *bootedGuest) installService() {
	g.must(`d=.config/systemd/user/meshnode.service.d; mkdir -p $d; printf '[Service]\nMemoryMax=800M\nTasksMax=240\n' >$d/limits.conf`)
	g.must("meshnode service install --sandbox --slots 3 --start-timeout 2m", "only while you are logged in")
	g.must("meshnode doctor", `reserve 600.* its cgroup allows 800`, `^ok +limits .* 120 processes`, `^ok +images`, `^ok +ranks`)

	g.must("! meshnode doctor --fix", "loginctl enable-linger", "nothing was changed")
	g.must("meshnode doctor --fix --yes; meshnode service status; meshnode doctor --fix", "^fixed", "runs +from boot", "nothing to change")
}

// fixAppArmor shows the setting of Ubuntu's kernel to doctor. Debian's kernel does not enforce it.
func (g *bootedGuest) fixAppArmor() {
	asOnUbuntu := func(command string) string {
		return `sudo unshare --mount sh -ec 'mount -t tmpfs none /proc/sys/kernel
			echo 1 >/proc/sys/kernel/apparmor_restrict_unprivileged_userns; sudo -u ada ` + command + "'"
	}
	g.must("cp /usr/bin/meshnode own; ! "+asOnUbuntu("./own doctor --fix --yes"), "other than root can change /.*/own")
	g.must("sudo install own /opt/meshnode; "+asOnUbuntu("/opt/meshnode doctor --fix --yes"), "^fixed: AppArmor")
	g.must(asOnUbuntu("/opt/meshnode doctor --fix"), "nothing to change")
}

func (g *bootedGuest) exceedLimits() {
	node := g.must(guestNodePID)
	g.must(`meshnode submit --name neighbor -- 'mkfifo finish; echo $$ >pid; cat finish; echo survived'`)
	g.await("meshnode ssh neighbor test -s pid")
	neighbor := g.must("meshnode ssh neighbor cat pid /proc/self/cgroup", inScriptGroup)

	g.must("! meshnode submit --wait --memory 100MiB exceed.py memory", "more memory than its limit of 100 MiB")
	g.must("! meshnode submit --wait exceed.py memory", "limit of 600 MiB, which is all that this node gives")
	g.must("! meshnode submit --wait exceed.py processes", "its limit of 120 processes and threads")
	g.must(`! meshnode submit --wait -- 'echo max >/sys/fs/cgroup$(cut -d: -f3 /proc/self/cgroup)/pids.max'`,
		"pids.max: (Read-only|Permission denied)")

	g.must("meshnode ssh neighbor cat pid /proc/self/cgroup", regexp.QuoteMeta(neighbor))
	g.must("meshnode ssh neighbor 'echo >finish' || true; meshnode job wait neighbor; meshnode job logs neighbor", "^survived")
	g.must(guestNodePID, "^"+node+"$")
	g.await(`! find /sys/fs/cgroup -type d -path '*/scripts/*' | grep .`)
}

// limitOtherKinds checks which tasks have a group. The second rank runs on a node that only samples.
func (g *bootedGuest) limitOtherKinds() {
	g.must("meshnode each 'cd /proc; cat self/{}' ::: cgroup", `\.service/node$`)

	g.must("meshnode submit --name replica --replicas 1 --port 8000 -- 'cat /proc/self/cgroup; sleep 1000'")
	g.await("meshnode job logs replica | grep .service/scripts/")
	g.must("meshnode job cancel replica")

	g.must("meshnode invite | tail -n 1 | meshnode --dir second start --detach --sandbox --name second --join - --start-timeout 2m")
	g.must("meshnode submit --wait --nodes 2 -- 'cat /proc/self/cgroup >&2'", inScriptGroup, `\.scope$`)
	g.must("meshnode --dir second stop")
}

// keepScripts replaces the program of the service. Its script and replica stay in their groups, and start once.
func (g *bootedGuest) keepScripts() {
	const script = "echo began; mkfifo finish; cat finish; cat /proc/self/cgroup; echo kept >result; exit 7"
	node := g.must(guestNodePID)
	g.must("meshnode submit --name long --return result -- '" + script + "'")
	g.must("meshnode submit --name steady --replicas 1 --port 8000 -- 'python3 -m http.server $PORT & " + script + "'")
	g.await("meshnode ssh long test -p finish && meshnode ssh steady test -p finish")

	g.must("sudo dpkg --install meshnode.deb; meshnode restart", "^kept 1 task of long", "^kept 1 task of steady")
	g.must(guestNodePID, "^"+node+"$")
	g.must("readlink /proc/"+node+"/exe; systemctl --user is-active meshnode", "^/usr/bin/meshnode$", "^active")

	g.must("meshnode ssh long 'echo >finish' || true; ! meshnode job wait long; meshnode job logs long", inScriptGroup, "exit status 7")
	g.must("meshnode job result long --files returned || true; cat returned/result", "^kept")
	for _, job := range []string{"long", "steady"} {
		g.must("meshnode job logs "+job+" | grep -cx began", "^1$")
	}
	g.must("meshnode job cancel steady")
	g.await(`! find /sys/fs/cgroup -type d -path '*/scripts/*' | grep .`)
}

func (g *bootedGuest) surviveRestarts() {
	crash := func() {
		node := g.must(guestNodePID)
		g.must("kill -KILL " + node)
	}
	powerCut := func() {
		g.cutPower()
		g.powerOn()
	}

	// A power cut may lose the last second of other writes, but neither a committed job nor its inputs.
	g.must("meshnode put exceed.py /kept")
	for i, interrupt := range []func(){crash, g.reboot, powerCut} {
		name := fmt.Sprint("note", i)
		g.must(fmt.Sprintf("echo content of %[1]s >%[1]s; meshnode submit --name %[1]s --file %[1]s -- cat %[1]s", name))
		interrupt()
		g.await("meshnode status")
		g.must("meshnode job wait "+name+"; meshnode job logs "+name, "^content of "+name)
		g.must("meshnode cat /kept | cmp - exceed.py; meshnode submit --wait -- 'cat /proc/self/cgroup'", inScriptGroup)
	}
	g.must(guestProfiles, "^usr.bin.meshnode ")
}

// limitSystemService covers a node without a sandbox, one of root, and a shell that ignores its child's death.
func (g *bootedGuest) limitSystemService() {
	g.must("meshnode service uninstall")
	for meshnode, mode := range map[string]string{"meshnode": "--allow-exec", "sudo meshnode --dir /var/lib/mesh": "--sandbox"} {
		g.must(meshnode + " service install --system --start-timeout 2m " + mode)
		g.must("! "+meshnode+" submit --wait --memory 100MiB --file exceed.py -- 'python3 exceed.py memory; true'",
			"more memory than its limit of 100 MiB")
		g.must(meshnode + " service uninstall")
	}
}

func (g *bootedGuest) removePackage() {
	const noProfile = "test ! -e /etc/apparmor.d/usr.bin.meshnode; ! " + guestProfiles + " | grep usr.bin.meshnode"
	g.must("sudo dpkg --remove meshnode; " + noProfile)
	g.must("sudo rm /etc/apparmor.d/abi/4.0; sudo dpkg --install meshnode.deb; " + noProfile) // as with AppArmor 3
}
