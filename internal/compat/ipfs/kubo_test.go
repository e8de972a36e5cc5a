package ipfs

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/testkit/needs"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

const (
	// kuboEnv names a Kubo binary.
	kuboEnv = "IPFS_BINARY"
	// kuboTimeout limits one command and the daemon's startup.
	kuboTimeout = 2 * time.Minute
)

// TestWithKubo exchanges a file and a directory with a real Kubo, if $IPFS_BINARY names one or ipfs is
// in PATH.
func TestWithKubo(t *testing.T) {
	needs.Time(t, "it starts Kubo")
	bin, err := exec.LookPath(cmp.Or(os.Getenv(kuboEnv), "ipfs"))
	if err != nil {
		needs.NotRun(t, "no Kubo to exchange with: there is no ipfs in PATH, and $%s names none", kuboEnv)
	}
	key, m := swarmKey(t), newMemory()
	h := start(t, m, key, t.TempDir())
	k := startKubo(t, bin, key)
	k.must("swarm", "connect", h.Addrs()[0])

	dir, root := sampleDir(t, m)
	file, err := storage.Import(t.Context(), m, filepath.Join(dir, "inner"), nil)
	ok(t, err)
	hidden, err := m.Add(t.Context(), protocol.CodecRaw, []byte("nobody else's business"))
	ok(t, err)
	for _, c := range []protocol.CID{root, file.Root} {
		_, err = h.Publish(t.Context(), c)
		ok(t, err)
	}
	if got := k.must("cat", file.Root.String()+"/small"); got != "some text\n" {
		t.Errorf("Kubo read %q", got)
	}
	out := filepath.Join(t.TempDir(), "out")
	k.must("get", "-o", out, root.String())
	sameFiles(t, dir, out)
	if got, err := k.run("block", "get", "--timeout=3s", hidden.String()); err == nil {
		t.Errorf("Kubo got what is not published: %q", got)
	}

	theirs, _ := sampleDir(t, newMemory())
	added := strings.TrimSpace(k.must("add", "-r", "-Q", "--cid-version=1", "--raw-leaves", theirs))
	c, err := protocol.ParseCID(added)
	ok(t, err)
	into := newMemory()
	ok(t, h.Fetch(t.Context(), c, into, 0, nil))
	sameDir(t, into, c, theirs)
	absent := protocol.NewCID(protocol.CodecRaw, []byte("nobody has this"))
	fails(t, h.Fetch(t.Context(), absent, into, brief, nil), api.ErrNotOnIPFS)

	// From the other side, with a host that connects.
	second := newMemory()
	other := start(t, second, key, t.TempDir())
	ok(t, other.Connect(t.Context(), k.addr()))
	ok(t, other.Fetch(t.Context(), root, second, 0, nil)) // Kubo has it now
	sameDir(t, second, root, dir)
	stranger := start(t, newMemory(), swarmKey(t), t.TempDir())
	fails(t, stranger.Connect(t.Context(), k.addr()), api.ErrNoIPFSPeer)
}

// kuboNode is a Kubo daemon.
type kuboNode struct {
	t         *testing.T
	bin, repo string
}

// startKubo creates a repository with the swarm key, on loopback and without the DHT, and waits
// until its daemon responds.
func startKubo(t *testing.T, bin, key string) *kuboNode {
	t.Helper()
	k := &kuboNode{t, bin, filepath.Join(t.TempDir(), "repo")}
	k.must("init", "--profile", "test")
	b, err := os.ReadFile(key)
	ok(t, err)
	ok(t, os.WriteFile(filepath.Join(k.repo, "swarm.key"), b, 0o600))
	for name, value := range map[string]string{
		"Addresses.Swarm": `["/ip4/127.0.0.1/tcp/0"]`, "Addresses.API": `"/ip4/127.0.0.1/tcp/0"`, "Addresses.Gateway": `""`,
		"Bootstrap": `[]`, "Routing.Type": `"none"`, "AutoConf.Enabled": `false`, "AutoTLS.Enabled": `false`, "DNS.Resolvers": `{}`,
		"Routing.DelegatedRouters": `[]`, "Ipns.DelegatedPublishers": `[]`, "Swarm.Transports.Network.QUIC": `false`,
	} {
		k.must("config", "--json", name, value)
	}
	daemon := exec.Command(bin, "daemon")
	daemon.Env = k.environ()
	var log bytes.Buffer
	daemon.Stderr = &log
	text, err := daemon.StdoutPipe()
	ok(t, err)
	ok(t, daemon.Start())
	ready, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		lines := bufio.NewScanner(text)
		for lines.Scan() {
			if strings.Contains(lines.Text(), "Daemon is ready") {
				close(ready)
			}
		}
		_ = daemon.Wait()
	}()
	t.Cleanup(func() {
		_ = daemon.Process.Kill()
		<-ended
	})
	select {
	case <-ready:
	case <-ended:
		t.Fatalf("Kubo's daemon ended:\n%s", log.String())
	case <-time.After(kuboTimeout):
		t.Fatal("Kubo's daemon is not ready")
	}
	return k
}

func (k *kuboNode) environ() []string {
	return append(os.Environ(), "IPFS_PATH="+k.repo, "LIBP2P_FORCE_PNET=1")
}

func (k *kuboNode) run(args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(k.t.Context(), kuboTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, k.bin, args...)
	var out, log bytes.Buffer
	cmd.Env, cmd.Stdout, cmd.Stderr = k.environ(), &out, &log
	err := cmd.Run()
	if err != nil {
		k.t.Logf("ipfs %s: %v: %s", strings.Join(args, " "), err, log.String())
	}
	return out.String(), err
}

func (k *kuboNode) must(args ...string) string {
	k.t.Helper()
	out, err := k.run(args...)
	ok(k.t, err)
	return out
}

// addr returns Kubo's listen address.
func (k *kuboNode) addr() string {
	k.t.Helper()
	var id struct{ Addresses []string }
	ok(k.t, json.Unmarshal([]byte(k.must("id")), &id))
	if len(id.Addresses) == 0 {
		k.t.Fatal("Kubo has no address")
	}
	return id.Addresses[0]
}
