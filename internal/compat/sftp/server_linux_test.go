package sftp

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/feature/access/attach"
	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// rawClient sends packets as they are, because libraries hide the flags that matter.
type rawClient struct {
	t   *testing.T
	dir string
	in  io.Writer
	out io.Reader
}

func startServer(t *testing.T, cmd *exec.Cmd) *rawClient {
	cmd.Dir = must(filepath.EvalSymlinks(t.TempDir()))
	in := must(cmd.StdinPipe())
	c := &rawClient{t: t, dir: cmd.Dir, in: in, out: must(cmd.StdoutPipe())}
	must(0, cmd.Start())
	t.Cleanup(func() { must(0, errors.Join(in.Close(), cmd.Wait())) })
	c.call(packet{typeInit})
	return c
}

// call returns the code of a status, the size in attributes, or else the answer's first string.
func (c *rawClient) call(p packet) string {
	must(c.in.Write(p.appendFramed(nil, version)))
	body := must(readPacket(c.out, make([]byte, maxPacket)))
	d := &decoder{rest: body[5:]}
	switch body[0] {
	case typeStatus:
		return status(d.uint32())
	case typeAttributes:
		return fmt.Sprint(d.attributes().size)
	case typeName:
		d.uint32()
	}
	return d.string()
}

func status(code uint32) string { return fmt.Sprint("status ", code) }

func ask(kind byte, names ...string) packet {
	p := packet{kind}
	for _, name := range names {
		p = p.string(name)
	}
	return p
}

func open(name string, flags uint32) packet { return ask(typeOpen, name).uint32(flags).uint32(0) }

func (c *rawClient) want(p packet, want string) {
	c.t.Helper()
	if got := c.call(p); got != want {
		c.t.Errorf("%q: got %q, want %q", p, got, want)
	}
}

func (c *rawClient) shell(script, want string) {
	c.t.Helper()
	cmd := exec.Command("sh", "-ec", script)
	cmd.Dir = c.dir
	if got := strings.TrimSpace(string(must(cmd.Output()))); got != want {
		c.t.Errorf("%s: got %q, want %q", script, got, want)
	}
}

func TestRules(t *testing.T) {
	c := startServer(t, &exec.Cmd{Path: must(os.Executable()), Args: []string{attach.SFTPName}})
	checkFiles(c)
	checkNames(c)
}

func TestOpenSSHHasTheSameRules(t *testing.T) {
	const server = "/usr/lib/openssh/sftp-server"
	needs.Time(t, "it checks only the expectations of TestRules")
	needs.Tools(t, server)
	c := startServer(t, exec.Command(server))
	checkFiles(c)
	checkNames(c)
}

func checkFiles(c *rawClient) {
	done := status(statusOK)
	c.want(open("log", openWrite), status(statusNoSuchFile))
	log := c.call(open("log", openRead|openWrite|openAppend|openCreate))
	c.shell("printf job >> log", "")
	c.want(ask(typeWrite, log).uint64(0).string("+mine"), done)
	c.want(ask(typeRead, log).uint64(0).uint32(1<<30), "job+mine")
	c.want(ask(typeRead, log).uint64(8).uint32(1), status(statusEOF))
	c.want(ask(typeExtended, fsync, log), done)
	c.want(open("log", openWrite|openCreate|openExclusive), status(statusFailure))
	c.want(ask(typeWrite, c.call(open("log", openWrite))).uint64(3).string("-"), done)
	c.want(ask(typeWrite, c.call(open("log", openRead))).uint64(0).string("x"), status(statusNoSuchFile))
	c.shell("cat log; mv log moved", "job-mine")

	c.want(ask(typeFsetstat, log).uint32(hasSize|hasMode|hasTimes).uint64(3).uint32(0o640).uint32(5).uint32(7), done)
	c.shell("stat -c '%s %a %X %Y' moved", "3 640 5 7")
	c.want(ask(typeSetstat, "moved").uint32(hasSize|hasMode|hasTimes).uint64(2).uint32(0o600).uint32(8).uint32(9), done)
	c.shell("stat -c '%s %a %X %Y' moved", "2 600 8 9")
	c.call(open("moved", openWrite|openTruncate))
	c.want(ask(typeFstat, log), "0")
	c.want(ask(typeClose, log), done)
	c.want(ask(typeFstat, log), status(statusFailure))

	c.call(ask(typeOpen, "key").uint32(openWrite | openCreate).uint32(hasMode).uint32(0o400))
	c.want(ask(typeMkdir, "private").uint32(hasMode).uint32(0o700), done)
	c.shell("stat -c %a key private", "400\n700")
}

func checkNames(c *rawClient) {
	done := status(statusOK)
	failed := status(statusFailure)
	missing := status(statusNoSuchFile)
	c.shell("mkdir -p dir/sub empty; echo a > a; echo b > b", "")
	c.want(ask(typeRemove, "empty"), failed)
	c.want(ask(typeRmdir, "a"), missing)
	c.want(ask(typeOpendir, "a"), missing)
	c.want(ask(typeRename, "a", "b"), failed)
	c.want(ask(typeRename, "dir", "empty"), failed)
	c.want(ask(typeRename, "a", "c"), done)
	c.want(ask(typeStat, "a"), missing)
	c.want(ask(typeExtended, posixRename, "c", "b"), done)
	c.want(ask(typeExtended, hardLink, "b", "d"), done)
	c.shell("cat d", "a")

	c.want(ask(typeSymlink, "dir/sub", "link"), done)
	c.want(ask(typeReadlink, "link"), "dir/sub")
	c.want(ask(typeLstat, "link"), "7")
	c.want(ask(typeRealpath, ""), c.dir)
	c.want(ask(typeRealpath, "link/.."), c.dir+"/dir")
	c.want(ask(typeRealpath, "link/new"), c.dir+"/dir/sub/new")
	c.want(ask(typeRealpath, "new/new"), missing)
	c.want(ask(typeExtended, "unknown@example.com"), status(statusUnsupported))
}

func TestMalformedPacketsEndTheSession(t *testing.T) {
	whole := ask(typeWrite, "0").uint64(0).string("data")
	inputs := []packet{packet{}.uint32(0), packet{}.uint32(maxPacket + 1)}
	for size := 1; size < len(whole); size++ {
		inputs = append(inputs, whole[:size].appendFramed(nil, 1))
	}
	for _, input := range inputs {
		if err := serve(bytes.NewReader(input), io.Discard); !errors.Is(err, errMalformed) {
			t.Errorf("%q: %v", input, err)
		}
	}
}

func TestLongDirectoryIsListed(t *testing.T) {
	dir := t.TempDir()
	const files = 2*namesPerReply + 1
	for i := range files {
		must(0, os.WriteFile(filepath.Join(dir, fmt.Sprint(i)), []byte("text"), 0o600))
	}
	entries := must(connect(t, nil).ReadDir(dir))
	if len(entries) != files || entries[0].Size() != 4 || entries[0].Mode() != 0o600 {
		t.Errorf("got %d entries, starting with %v", len(entries), entries[0])
	}
}
