//go:build e2e

package command

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/core/task/resource"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/internal/testkit/needs"
	"github.com/meshnode/meshnode/protocol"
)

// withNamespaces runs a test in the modes that have namespaces.
func withNamespaces(t *testing.T, test func(*testing.T, *confinedPool), modes ...string) {
	for _, mode := range append(modes, "all", "Ubuntu22") {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			c := newConfinedPool(t, mode)
			if !c.policy.Layers.Namespaces {
				needs.NotRun(t, "%s", c.policy.Layers.NoNamespaces)
			}
			test(t, c)
		})
	}
}

func (c *confinedPool) wantOutput(t *testing.T, command, want string) {
	t.Helper()
	r := c.shell(t, command)
	if wantKind(t, r, ""); r.Out != want {
		t.Errorf("%s printed %q and %q, want %q", command, r.Out, r.Log, want)
	}
}

func TestSandboxRunsMake(t *testing.T) {
	needs.Tools(t, "make")
	withNamespaces(t, func(t *testing.T, c *confinedPool) {
		c.wantOutput(t, `printf 'all: a b\na b:\n\t@echo done\n' >Makefile; TMPDIR= make -j2 -O`, "done\ndone\n")
	})
}

func TestSandboxHasItsOwnTemporaryDirectories(t *testing.T) {
	withNamespaces(t, func(t *testing.T, c *confinedPool) {
		name := filepath.Base(c.Dir) + "-canary"
		for range 2 { // the second command does not find the files of the first
			c.wantOutput(t, "set -eC; for f in /tmp/"+name+" /dev/shm/"+name+"; do echo a >$f; cat $f >/dev/stdout; done", "a\na\n")
		}
		for _, dir := range []string{"/tmp", "/dev/shm"} {
			if os.Remove(filepath.Join(dir, name)) == nil {
				t.Errorf("the command wrote to the machine's %s", dir)
			}
		}
		c.shell(t, "echo >../beside; chmod 0 ..")
		c.wantNoFiles(t)
	}, "WSL")
}

func TestSandboxTellsJavaItsHome(t *testing.T) {
	needs.Tools(t, "getent")
	inEachMode(t, func(t *testing.T, c *confinedPool) {
		command := `echo "$JAVA_TOOL_OPTIONS" | grep -cF "user.home=\"$HOME\""`
		if c.policy.Layers.Namespaces {
			command = `test -w /etc/passwd || getent passwd $(id -u) | grep -cF ":$HOME:"; printf %s "$JAVA_TOOL_OPTIONS"`
		}
		for range 2 {
			c.wantOutput(t, command, "1\n")
		}
	})
}

func TestSandboxKnowsTheOwnersPathsAfterARename(t *testing.T) {
	withNamespaces(t, func(t *testing.T, c *confinedPool) {
		needs.Tools(t, "python3")
		top := must(os.MkdirTemp("/tmp", "top"))
		defer os.RemoveAll(top)
		must(0, os.Mkdir(top+"/data", 0o755))
		defer must(net.Listen("unix", top+"/data/s")).Close()
		c.policy.Read = append(c.policy.Read, top+"/data")
		c.wantOutput(t, "mv "+top+` /tmp/moved && python3 -c 'import errno, socket
print(errno.errorcode.get(socket.socket(socket.AF_UNIX).connect_ex("/tmp/moved/data/s")))'`, "EACCES\n")
	})
}

func TestSandboxHasItsOwnLoopback(t *testing.T) {
	needs.Tools(t, "python3")
	withNamespaces(t, func(t *testing.T, c *confinedPool) {
		for range 2 { // the port is free again, even without SO_REUSEADDR
			c.wantOutput(t, `python3 -c '
import socket
server = socket.socket(); server.bind(("127.0.0.1", 8080)); server.listen()
client = socket.create_connection(("localhost", 8080))
with server.accept()[0] as s: s.send(b"hello")
print(client.makefile().read(), socket.if_nameindex()[0][1])'`, "hello lo\n")
		}
	}, "WSL")
}

func TestSandboxMentionsTheNetworkOnlyAfterARefusal(t *testing.T) {
	inEachMode(t, func(t *testing.T, c *confinedPool) {
		env := c.targets(t)
		l := c.policy.Layers
		check := func(code, hint string, want bool) {
			program := Single{Text: "python3 -Sc 'import os, socket, sys; exit = sys.exit; " + code + "'"}
			program.Sandbox = c.policy
			r := runWith(t, c.Pool, subprocess.Run{Program: program, Env: env}, "")
			wantKind(t, r, protocol.FailExit)
			if log := string(r.Log); strings.Contains(log, hint) != want || strings.Count(log, "hint:") > 1 {
				t.Errorf("%s printed %s", code, log)
			}
		}
		check(`socket.socket().close(); exit(1)`, "network", l.Landlock == 3 && !l.Namespaces)
		for offline, flag := range map[bool]string{false: "--network", true: "--sandbox-network"} {
			c.policy.Offline = offline
			hint := flag
			if l.Namespaces {
				hint = "no server listened"
				// A name server in the task's own loopback interface stands for the network.
				check(`socket.socket().connect(("127.0.0.1", 53))`, flag, l.Supervisor)
			}
			check(`socket.socket().connect(("127.0.0.1", int(os.environ["PORT"])))`, hint, l.Supervisor)
			check(`socket.create_connection(("127.0.0.1", int(os.environ["PORT"])), 9)`, hint, l.Supervisor)
		}
	})
}

func TestSandboxRunsToolchainsAndHidesTheirSecrets(t *testing.T) {
	root := must(filepath.EvalSymlinks(t.TempDir()))
	version := filepath.Join(root, "versions", "1.2")
	for name, text := range map[string]string{"bin/tool": "#!/bin/sh\ncat \"${0%/*}/../conf/$1\"", "conf/public": "a\n", "conf/keys/key": "b\n", "conf/token": "c\n"} {
		must(0, os.MkdirAll(filepath.Dir(filepath.Join(version, name)), 0o755))
		must(0, os.WriteFile(filepath.Join(version, name), []byte(text), 0o755))
	}
	must(0, os.Chmod(version+"/conf/keys", 0o700))
	must(0, os.Chmod(version+"/conf/token", 0o600))
	must(0, os.Symlink("versions/1.2", root+"/current"))
	for mode := range modes {
		t.Run(mode, func(t *testing.T) {
			c := newConfinedPool(t, mode, root+"/current/bin")
			c.wantOutput(t, "tool public; tool keys/key; tool token; ! touch "+version+"/conf/new", "a\n")
			c.wantOutput(t, "ls "+version+"/conf | grep public", "public\n")
			c.policy.Read = append(c.policy.Read, version+"/conf/keys/key") // as the owner may
			c.wantOutput(t, "tool keys/key", "b\n")
		})
	}
}

func TestSandboxReportsUseOfTheNode(t *testing.T) {
	inEachMode(t, func(t *testing.T, c *confinedPool) {
		c.targets(t)
		socket := filepath.Join(c.shared, "s")
		c.policy.Sockets = []string{socket}
		used := c.shell(t, `python3 -Sc 'import socket; socket.socket(socket.AF_UNIX).connect("`+socket+`")'`)
		unused := c.shell(t, "true")
		if wantKind(t, used, ""); !used.UsedNode || unused.UsedNode == c.policy.Layers.Supervisor {
			t.Errorf("UsedNode is %t after a connection, and %t without one", used.UsedNode, unused.UsedNode)
		}
	})
}

// Root can read every directory, so TestUnprivilegedSandbox repeats this test.
func TestSandboxMeasuresUnreadableDirectories(t *testing.T) {
	dir := t.TempDir()
	must(0, os.MkdirAll(dir+"/a/b", 0o700))
	must(0, os.WriteFile(dir+"/a/b/file", []byte(strings.Repeat("data", 1<<14)), 0o600))
	want := resource.DirSize(dir, nil)
	for _, path := range []string{dir + "/a/b", dir + "/a", dir} {
		must(0, os.Chmod(path, 0o200))
	}
	if got := resource.DirSize(dir, nil); got < want {
		t.Errorf("measured %d bytes, want %d", got, want)
	}
	for _, path := range []string{dir, dir + "/a", dir + "/a/b"} {
		if mode := must(os.Stat(path)).Mode().Perm(); mode != 0o200 {
			t.Errorf("%s was left with the mode %v", path, mode)
		}
		must(0, os.Chmod(path, 0o700))
	}
}
