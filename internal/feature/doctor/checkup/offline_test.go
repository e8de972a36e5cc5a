package checkup

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/net/mesh"
	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
	"github.com/meshnode/meshnode/internal/feature/sandbox"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

const startTimeout = 30 * time.Second

func homeIn(dir string) Home {
	return Home{Dir: dir, Mesh: filepath.Join(dir, "mesh"), Store: filepath.Join(dir, "store")}
}

// run runs a member on loopback until the test ends or stop is called.
func run(t *testing.T, h Home, token string) (m *mesh.Mesh, stop func()) {
	t.Helper()
	m, err := mesh.New(mesh.Config{Dir: h.Mesh, Name: "n", Listen: []string{"/ip4/127.0.0.1/tcp/0"}, Join: token, NoDHTRefresh: true})
	if err != nil {
		t.Fatal(err)
	}
	ran := make(chan error, 1)
	go func() { ran <- m.Run(context.Background()) }()
	stop = func() {
		if err := m.Close(); err != nil {
			t.Error(err)
		}
	}
	t.Cleanup(stop)
	select {
	case <-m.Ready():
	case err := <-ran:
		t.Fatal(err)
	case <-time.After(startTimeout):
		t.Fatal("not ready")
	}
	return m, stop
}

func TestOfflineWithoutANode(t *testing.T) {
	h := homeIn(filepath.Join(t.TempDir(), "no", "where"))
	got := Offline(t.Context(), h, time.Now())
	wantWorst(t, got, Bad)
	wantFinding(t, got, Bad, "no node is running in "+h.Dir, "with: meshnode start")
	wantFinding(t, got, Warn, "no node was ever started", "meshnode start --join TOKEN")
	wantFinding(t, got, OK, "free", "")
	if _, err := os.Stat(h.Dir); err == nil {
		t.Error("Offline created the directory")
	}
}

func TestOfflineAfterAFailedFirstStart(t *testing.T) {
	h := homeIn(t.TempDir())
	if err := SaveLastError(h.Dir, LastError{At: time.Now(), Text: "no sandbox", Hint: "allow it", NoSandbox: true}); err != nil {
		t.Fatal(err)
	}
	got := Offline(t.Context(), h, time.Now())
	wantFinding(t, got, Bad, "no sandbox", "allow it")
	if slices.ContainsFunc(got, func(f Finding) bool { return f.Check == "identity" }) {
		t.Errorf("the findings deny the start: %v", got)
	}

	unsupported := func() (sandbox.Layers, error) { return sandbox.Layers{}, sandbox.ErrUnsupported }
	if got := kernelOnly(LoadLastError(h.Dir), unsupported); len(got) > 0 {
		t.Errorf("the cause of the failure counts as fine: %v", got)
	}
	wantFinding(t, kernelOnly(nil, unsupported), OK, "not available", "")
}

// TestOfflineDialsMembers stops one of two nodes and checks it while the other is running, and
// again after the other has stopped.
func TestOfflineDialsMembers(t *testing.T) {
	ours, theirs := homeIn(t.TempDir()), homeIn(t.TempDir())
	a, stopA := run(t, theirs, "")
	token, err := a.Invite(protocol.Terms{}, 1, nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	b, stopB := run(t, ours, token)
	port := b.Health().Listen[0]
	stopB()
	got := Offline(t.Context(), ours, time.Now())
	wantFinding(t, got, OK, "node "+b.ID().String(), "")
	wantFinding(t, got, OK, "a member of "+b.MeshID(), "")
	wantFinding(t, got, OK, "accept connections: 1 of 1", "")
	wantFinding(t, got, OK, "which the node last used, is free", "")
	stopA()
	ln, err := net.Listen("tcp", port)
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	got = Offline(t.Context(), ours, time.Now())
	wantFinding(t, got, Warn, "accept connections: 0 of 1", "alone")
	wantFinding(t, got, Warn, "nothing listens at", "meshnode start")
	wantFinding(t, got, Warn, "another program is using tcp port", "stop that program")

	years := time.Now().Add(protocol.MemberValidity + time.Hour)
	wantFinding(t, Offline(t.Context(), ours, years), OK, "renews itself", "")
	back := Offline(t.Context(), ours, time.Now().Add(-time.Hour-time.Second))
	wantFinding(t, back, Bad, "minutes in the future", "timedatectl")
	wantFinding(t, Offline(t.Context(), ours, time.Now().AddDate(0, -1, 0)), Bad, "begins only at", "set this machine's clock")
}

// TestOfflineBeforeAdmission checks a node that was never admitted, because the member in its token
// does not respond.
func TestOfflineBeforeAdmission(t *testing.T) {
	key, self := newKey(t)
	chain, err := protocol.Found(key, self, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	token, err := protocol.NewToken(chain, key, []string{"/ip4/127.0.0.1/tcp/1/p2p/" + self.String()},
		protocol.AllRoles(), time.Now(), time.Now().Add(time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	h := homeIn(t.TempDir())
	m, err := mesh.New(mesh.Config{Dir: h.Mesh, Listen: []string{"/ip4/127.0.0.1/tcp/0"}, Join: token.String(), NoDHTRefresh: true})
	if err != nil {
		t.Fatal(err)
	}
	ran := make(chan error, 1)
	go func() { ran <- m.Run(context.Background()) }()
	deadline := time.Now().Add(startTimeout)
	for { // wait until the node has saved the token's address
		if left := mesh.Inspect(h.Mesh, time.Now()); len(left.Known) == 1 {
			break
		}
		if time.Now().After(deadline) {
			t.Fatal("the node did not save the address from its token")
		}
		time.Sleep(20 * time.Millisecond) // polling interval
	}
	if !m.Health().Newcomer {
		t.Error("Newcomer = false before admission")
	}
	got := Offline(t.Context(), h, time.Now())
	wantFinding(t, got, Warn, "has not been admitted", "--join TOKEN")
	wantFinding(t, got, Warn, "nothing listens at 127.0.0.1:1", "")
	if err := errors.Join(m.Close(), <-ran); err != nil {
		t.Error(err)
	}
}

func newKey(t *testing.T) (crypto.PrivKey, peer.ID) {
	t.Helper()
	key, _, err := crypto.GenerateEd25519Key(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	id, err := peer.IDFromPrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	return key, id
}

func TestOfflineDetectsOpenStore(t *testing.T) {
	h := homeIn(t.TempDir())
	s, err := storage.Open(h.Store)
	if err != nil {
		t.Fatal(err)
	}
	wantFinding(t, Offline(t.Context(), h, time.Now()), Bad, "does not answer yet", "hangs")
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	wantFinding(t, Offline(t.Context(), h, time.Now()), Bad, "no node is running", "start")
	if s, err = storage.Open(h.Store); err != nil { // Offline must not keep the lock
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Error(err)
	}
}

// TestOfflineDamage damages each file in turn. The finding must belong to the file's check, name
// the file, and have a hint. Its level must match whether the node can still start.
func TestOfflineDamage(t *testing.T) {
	h := homeIn(t.TempDir())
	start := func() error {
		m, err := mesh.New(mesh.Config{Dir: h.Mesh, Listen: []string{"/ip4/127.0.0.1/tcp/0"}, NoDHTRefresh: true})
		if err != nil {
			return err
		}
		return m.Close()
	}
	if err := start(); err != nil {
		t.Fatal(err)
	}
	text := []byte("\x1b[31mdamage\xff")
	for _, c := range []struct {
		file, check, says, hint string
		level                   Level
	}{
		{"port", "port", `it holds "\x1b[31mdamage\xff", which is not a port`, "--listen", Warn},
		{"peers", "peers", "its 12 bytes are not a list of addresses", "--bootstrap", Warn},
		{"mesh.key", "mesh.key", "its 12 bytes are not a private key", "backup", Warn},
		{"region", "region", `it holds "\x1b[31mdamage\xff", which is not a region name`, "--region", Bad},
		{"members", "members", "its 12 bytes are not a list of members", "remove it", Bad},
		{"member.cert", "certificate", "its 12 bytes are not a certificate", "remove it: this node founded its mesh", Bad},
		{"identity.key", "identity", "its 12 bytes are not a private key", "backup", Bad},
	} {
		t.Run(c.file, func(t *testing.T) {
			path := filepath.Join(h.Mesh, c.file)
			whole, _ := os.ReadFile(path) // some files do not exist yet
			damage := func(asDir bool) {
				if err := os.RemoveAll(path); err != nil {
					t.Fatal(err)
				}
				if asDir {
					if err := os.Mkdir(path, 0o700); err != nil {
						t.Fatal(err)
					}
				} else if err := os.WriteFile(path, text, 0o600); err != nil {
					t.Fatal(err)
				}
			}
			expect := func(says, hint string) {
				t.Helper()
				var found []Finding
				for _, f := range Offline(t.Context(), h, time.Now()) {
					if f.Check == c.check {
						found = append(found, f)
					}
				}
				wantFinding(t, found, c.level, fmt.Sprintf("%q cannot be used: %s", path, says), hint)
				err := start()
				var file *datadir.FileError
				if c.level == Bad && (!errors.As(err, &file) || file.Path != path || file.Hint == "") || c.level == Warn && err != nil {
					t.Errorf("starting the node: %v", err)
				}
			}
			damage(true)
			expect("it is a directory", "")
			damage(false)
			expect(c.says, c.hint)
			if err := os.RemoveAll(path); err != nil {
				t.Fatal(err)
			}
			if whole != nil {
				if err := os.WriteFile(path, whole, 0o600); err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}
