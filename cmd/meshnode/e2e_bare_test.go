//go:build e2e

package main_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

// bareMachine runs a command as the user nobody, on a machine that sees no other's directories. Its arguments are the
// test's directory, the machine's name, and PATH. On some systems, only root may open the real /dev/fuse.
const bareMachine = `#!/bin/sh
exec unshare --mount sh -ec '
for dir in %[1]s/nodes/*/ %[1]s/homes/*/; do case $dir in */%[2]s/) ;; *) mount -t tmpfs none "$dir" ;; esac; done
mount -t tmpfs none /dev/shm
mknod -m 666 /dev/shm/fuse c 10 229
mount --bind /dev/shm/fuse /dev/fuse
exec setpriv --reuid 65534 --regid 65534 --clear-groups env -i HOME=%[1]s/homes/%[2]s PATH=%[3]s \
	DOCKER_CONFIG=%[1]s/homes/%[2]s DOCKER_HOST=unix://%[1]s/none.sock "$@"
' machine "$@"
`

// installForNobody makes the named nodes of m and their commands run as in bareMachine. It returns their
// directory, in which on-NAME runs any command on a machine.
func installForNobody(m *machine, path string, names ...string) string {
	t := m.t
	dir, err := os.MkdirTemp("", "mn") // sockets need a short path
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	m.dir = dir + "/nodes"
	for _, name := range names {
		outputOf(t, dir, "mkdir", "-p", "-m", "700", m.dir+"/"+name, filepath.Join(dir, "homes", name))
		enter := dir + "/on-" + name
		writeScript(t, enter, fmt.Sprintf(bareMachine, dir, name, path))
		// launch takes this script for the program.
		writeScript(t, m.dir+"/meshnode-"+name, fmt.Sprintf("#!/bin/sh\nexec %s %s/meshnode \"$@\"\n", enter, dir))
	}
	outputOf(t, dir, "chown", "-R", "65534:65534", dir)
	// A link saves a large copy. It comes after chown, which would change the original too.
	info, err := os.Stat(m.bin)
	othersMayRun := err == nil && info.Mode()&0o005 == 0o005
	if !othersMayRun || os.Link(m.bin, dir+"/meshnode") != nil {
		copyFile(t, m.bin, dir+"/meshnode")
	}
	return dir
}

func writeScript(t *testing.T, path, text string) {
	t.Helper()
	write(t, path, text)
	outputOf(t, filepath.Dir(path), "chmod", "+x", path)
}
