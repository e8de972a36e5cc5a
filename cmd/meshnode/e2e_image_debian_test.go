//go:build e2e

package main_test

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/crypto/bcrypt"

	"github.com/meshnode/meshnode/internal/cli/oci/ocitest"
	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// debianVar names a tar file of Debian's root directory, as mmdebstrap writes it.
const debianVar = "MESHNODE_TEST_DEBIAN"

const registryLogin = "ada:s3cret-of-ada"

// buildDebian makes the layout oci from the archive $1, with two more layers, and unpacks it into want.
const buildDebian = `
umoci init --layout oci
umoci new --image oci:lab
umoci raw add-layer --image oci:lab "$1"
umoci unpack --image oci:lab work
cd work/rootfs
mkdir -p opt/tool/bin opt/sticky app
printf '#!/bin/sh\necho "tool $TOOL in $PWD: $*"\n' >opt/tool/bin/tool
chmod 750 opt/tool/bin/tool
chmod 1777 opt/sticky
ln opt/tool/bin/tool opt/tool/bin/hard
ln -s /opt/tool/bin/tool usr/local/bin/soft
ln -s nowhere opt/dangling
mkfifo opt/fifo
chmod 400 etc/issue
rm -r usr/share/doc etc/debian_version var/log
echo 'a file now' >var/log
cd ../..
umoci repack --image oci:lab work
mkdir opaque
echo only >opaque/only
umoci insert --image oci:lab --opaque opaque /usr/share/man
umoci config --image oci:lab --config.env PATH=/opt/tool/bin:/usr/bin:/bin --config.env 'TOOL=1 = one' \
	--config.entrypoint tool --config.cmd default --config.workingdir /app
umoci unpack --image oci:lab want
`

// listRoot describes every file of a root directory, except where the node puts its own. $1 holds the task.
const listRoot = `
skip() { find / \( -path /dev -o -path /proc -o -path /sys -o -path /tmp -o -path "$own" \
	-o -regex '/etc/\(passwd\|group\|hosts\|resolv.conf\|localtime\)' \) -prune -o "$@"; }
own=$1
skip -printf '%p\t%y %m\t%i\t%l\n'
skip -type f -exec sha256sum {} + | sed -E 's/^(\w+)  (.*)/\2\tcontent\t\t\1/'
`

// TestDebianImage compares what tasks see of an image in a real registry with what umoci unpacks.
func TestDebianImage(t *testing.T) {
	needs.Time(t, "it unpacks Debian several times")
	debian := os.Getenv(debianVar)
	if debian == "" {
		needs.NotRun(t, "%s is not set; bash .ci/long images builds it", debianVar)
	}
	needs.Tools(t, "setpriv", "umoci", "skopeo", "docker-registry", "chroot")
	lan, m, work := newLAN(t), newMachine(t), t.TempDir()
	outputOf(t, work, "sh", "-ec", buildDebian, "build", debian)
	registry := startRegistry(t)
	ref := registry + "/lab/debian:12"
	outputOf(t, work, "skopeo", "copy", "--dest-tls-verify=false", "--dest-creds", registryLogin, "oci:oci:lab", "docker://"+ref)

	// The commands share the test's loopback with the registry. Each node has a network namespace of its own.
	dir := installForNobody(m, "/usr/bin:/bin", "hub", "sandboxed", "open")
	nodes := map[string]*process{}
	for i, name := range []string{"hub", "sandboxed", "open"} {
		lan.host(name, fmt.Sprintf("10.9.0.%d/24", i+1))
	}
	hub := m.startIn(lan.space("hub"), "hub")
	for name, mode := range map[string]string{"sandboxed": "--sandbox", "open": "--allow-exec"} {
		nodes[name] = m.startIn(lan.space(name), name, mode, "--join", hub.invite())
	}
	m.meets(hub, nodes["sandboxed"], nodes["open"])
	home := dir + "/homes/hub"
	hub.expect(home, 1, "docker login "+registry, "submit", "--image", ref)
	login := base64.StdEncoding.EncodeToString([]byte(registryLogin))
	write(t, home+"/config.json", fmt.Sprintf(`{"auths": {%q: {"auth": %q}}}`, registry, login))
	lan.do("chown", "65534", home+"/config.json")

	top := "/" + strings.Split(dir, "/")[1]
	want := parseListing(t, outputOf(t, work, "chroot", "want/rootfs", "sh", "-ec", listRoot, "list", top), true)
	if _, isOpaque := want["/usr/share/man/only"]; !isOpaque || len(want) < 5000 {
		t.Fatalf("umoci has unpacked %d paths", len(want))
	}
	for name := range nodes {
		submit := func(args ...string) string {
			return hub.expect(home, 0, "", slices.Concat([]string{"submit", "--wait", "--image", ref, "--require", "node=" + name}, args)...)
		}
		wantOutput(t, submit(), "tool 1 = one in /app: default")
		wantOutput(t, submit("--", "id -u; bash -c ': </dev/tcp/"+strings.Replace(registry, ":", "/", 1)+"' || echo unreachable"), "65534\nunreachable")
		compareListings(t, name, parseListing(t, submit("--", "sh", "-ec", listRoot, "list", top), false), want)
		variables := strings.Split(submit("--", "env"), "\n")
		for _, v := range variablesOf(t, work+"/want/config.json") {
			if !slices.Contains(variables, v) {
				t.Errorf("%s: %s is not among %q", name, v, variables)
			}
		}
	}
	if found, _ := exec.Command("grep", "-rlF", "-e", login, "-e", registryLogin, m.dir).Output(); len(found) > 0 {
		t.Errorf("the password is in the nodes' files:\n%s", found)
	}
}

func outputOf(t *testing.T, dir, program string, args ...string) string {
	t.Helper()
	var log strings.Builder
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Dir, cmd.Stderr = dir, &log
	cmd.Env = append(cmd.Environ(), "DOCKER_CONFIG="+dir, "DOCKER_HOST=unix://"+dir+"/none.sock")
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v:\n%s", program, err, &log)
	}
	return string(out)
}

// startRegistry runs docker-registry on loopback, with registryLogin, and returns its address.
func startRegistry(t *testing.T) string {
	free, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	dir, address := t.TempDir(), free.Addr().String()
	free.Close()
	user, password, _ := strings.Cut(registryLogin, ":")
	hash, err := bcrypt.GenerateFromPassword([]byte(password), bcrypt.MinCost)
	if err != nil {
		t.Fatal(err)
	}
	write(t, dir+"/users", user+":"+string(hash)+"\n")
	write(t, dir+"/config.yml", fmt.Sprintf("{version: 0.1, http: {addr: %q}, storage: {filesystem: {rootdirectory: %[2]s/data}}, "+
		"auth: {htpasswd: {realm: lab, path: %[2]s/users}}}", address, dir))
	cmd := exec.Command("docker-registry", "serve", dir+"/config.yml")
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = cmd.Process.Kill(), cmd.Wait() })
	eventually(t, "the registry listens", func() bool {
		conn, err := net.Dial("tcp", address)
		return err == nil && conn.Close() == nil
	})
	return address
}

// parseListing describes each path in the output of listRoot. The description of a hard link has the first
// of its names. With dropSetID, it leaves out the setuid and setgid bits of files, as nodes do.
func parseListing(t *testing.T, listing string, dropSetID bool) map[string]string {
	paths, firstNames := map[string]string{}, map[string]string{}
	for _, line := range slices.Sorted(strings.SplitSeq(strings.TrimSuffix(listing, "\n"), "\n")) {
		fields := strings.Split(line, "\t")
		if len(fields) != 4 {
			t.Fatalf("the listing has the line %q", line)
		}
		name, kind, inode, content := fields[0], fields[1], fields[2], fields[3]
		if mode, err := strconv.ParseUint(kind[2:], 8, 32); err == nil && dropSetID && kind[0] == 'f' {
			kind = fmt.Sprintf("%c %o", kind[0], mode&^0o6000)
		}
		if kind[0] == 'f' {
			if firstNames[inode] == "" {
				firstNames[inode] = name
			}
			content = firstNames[inode]
		}
		paths[name] += kind + " " + content + "; "
	}
	return paths
}

func compareListings(t *testing.T, node string, got, want map[string]string) {
	const maxShown = 20
	all := maps.Clone(want)
	maps.Copy(all, got)
	differing := slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(name string) bool { return got[name] == want[name] })
	for _, name := range differing[:min(len(differing), maxShown)] {
		t.Errorf("%s: %s is %q, but umoci has %q", node, name, got[name], want[name])
	}
	t.Logf("%s: %d of %d paths differ", node, len(differing), len(all))
}

// variablesOf returns those of a runtime configuration, without the ones that umoci adds.
func variablesOf(t *testing.T, file string) []string {
	var config struct{ Process struct{ Env []string } }
	if err := json.Unmarshal(contentOf(t, file), &config); err != nil {
		t.Fatal(err)
	}
	env := slices.DeleteFunc(config.Process.Env, func(v string) bool { return strings.HasPrefix(v, "TERM=") || strings.HasPrefix(v, "HOME=") })
	if len(env) != 2 {
		t.Fatalf("umoci has the variables %q", env)
	}
	return env
}

// installService builds a package that adds a user, and installs it from a repository in the image.
const installService = `
mkdir -p /srv/repo /srv/package/DEBIAN /srv/package/var/lib/served
cd /srv/package/DEBIAN
printf 'Package: served\nVersion: 1\nArchitecture: all\nMaintainer: Ada\nDescription: a service\n' >control
printf '#!/bin/sh -e\nuseradd --system served\nchown served: /var/lib/served\n' >postinst
chmod 755 postinst
cd /srv/repo
dpkg-deb --build ../package a.deb >&2
cp ../package/DEBIAN/control Packages
printf 'Filename: a.deb\nSize: %s\nSHA256: %.64s\n' $(stat -c %s a.deb) "$(sha256sum a.deb)" >>Packages
rm -f /etc/apt/sources.list.d/*
echo 'deb [trusted=yes] copy:/srv/repo ./' >/etc/apt/sources.list
apt-get update >&2
apt-get install -y served >&2
su served -c 'touch /var/lib/served/data'
stat -c %U /var/lib/served/data
`

// TestDebianImageInstallsPackages runs apt-get, which downloads as another user, in the sandbox of root's node.
func TestDebianImageInstallsPackages(t *testing.T) {
	needs.Time(t, "it unpacks Debian")
	debian := os.Getenv(debianVar)
	if debian == "" || os.Geteuid() != 0 {
		needs.NotRun(t, "it needs root and %s, which bash .ci/long images builds", debianVar)
	}
	m := &imageMesh{machine: newMachine(t), registry: ocitest.NewRegistry(t)}
	ref, _ := m.registry.Push("debian", ocitest.Image{OS: "linux", Arch: runtime.GOARCH, Layers: [][]byte{contentOf(t, debian)}})
	p := m.startSubmitter("a", "--sandbox")
	wantOutput(t, p.expect(t.TempDir(), 0, "", "submit", "--wait", "--image", ref, "--", "sh", "-ec", installService), "served")
}
