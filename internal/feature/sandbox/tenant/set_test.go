package tenant

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/feature/commands/command"
	"github.com/meshnode/meshnode/internal/feature/sandbox"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/internal/testkit/needs"
)

func newSet(t *testing.T, network bool) *Set {
	s, err := New(sandbox.Config{NodeDir: t.TempDir(), Network: network, Path: "/usr/bin", Local: []string{}})
	if errors.Is(err, sandbox.ErrUnsupported) {
		needs.NotRun(t, "%v", err)
	} else if err != nil {
		t.Fatal(err)
	}
	return s
}

func newRun() *subprocess.Run { return &subprocess.Run{Program: command.Single{}} }

func policyOf(r *subprocess.Run) *sandbox.Policy { return r.Program.(command.Single).Sandbox }

func TestTenantsShareNoWritablePath(t *testing.T) {
	s := newSet(t, true)
	ann := Of("ann", false)
	var seen []string
	for _, tenant := range []Tenant{ann, Of("ann", true), Of("bob", false), ann.Via("bob"), ann.Via("cat"), ann.Via("bob").Via("cat")} {
		r := newRun()
		if _, err := s.Confine(r, tenant); err != nil {
			t.Fatal(err)
		}
		if p := policyOf(r); len(p.Write) != 1 || slices.Contains(seen, p.Write[0]) || p.Network != tenant.Network {
			t.Errorf("%v may write %q, with network %t", tenant, p.Write, p.Network)
		}
		seen = append(seen, policyOf(r).Write...)
	}
}

func TestSealedCommandsShareNothingWithOthers(t *testing.T) {
	s, ordinary, sealed := newSet(t, false), newRun(), newRun()
	for r, tenant := range map[*subprocess.Run]Tenant{ordinary: {Name: "ann"}, sealed: {Name: "ann", Sealed: true}} {
		if _, err := s.Confine(r, tenant); err != nil {
			t.Fatal(err)
		}
	}
	if p := policyOf(sealed); len(p.Write) > 0 || slices.Contains(p.Read, filepath.Dir(policyOf(ordinary).Write[0])) || p.Domain() == policyOf(ordinary).Domain() {
		t.Errorf("the sealed command has the policy %+v", p)
	}
}

func TestWritablePathsPreventSealing(t *testing.T) {
	if !newSet(t, false).CanSeal() {
		t.Error("a set without writable paths cannot seal")
	}
	s, err := New(sandbox.Config{NodeDir: t.TempDir(), Write: []string{t.TempDir()}, Path: "/usr/bin", Local: []string{}})
	if err != nil || s.CanSeal() {
		t.Errorf("a set with a writable path can seal, or failed: %v", err)
	}
}

func TestClaimedNamesStayShortAndSafe(t *testing.T) {
	member, tenant := peer.ID("bob"), Tenant{Name: "../../mesh"}
	if name := tenant.Via(member).dirName(); !strings.HasPrefix(name, member.String()+"-") || strings.Contains(name, "/") {
		t.Errorf("the directory is %q", name)
	}
	for i := range 100 {
		if tenant = tenant.Via(peer.ID(strconv.Itoa(i))); strings.Count(tenant.Name, "/") >= maxChain {
			t.Fatalf("after %d nodes, the name is %q", i+1, tenant.Name)
		}
	}
}

func TestOwnerDecidesAboutNetwork(t *testing.T) {
	if _, err := newSet(t, false).Confine(newRun(), Of("ann", true)); !errors.Is(err, ErrNoNetwork) {
		t.Errorf("got %v, want ErrNoNetwork", err)
	}
}

func TestDescribe(t *testing.T) {
	if d := (*Set)(nil).Describe(); d != nil {
		t.Errorf("a nil Set is described as %+v", d)
	}
	s := newSet(t, true)
	if d := s.Describe(); !d.Network || len(d.Read)+len(d.Write) > 0 || !slices.Contains(d.Readable, "/usr") {
		t.Errorf("got %+v; want the network, and only the system's paths", d)
	}
}

type closer func()

func (c closer) Close() error {
	c()
	return nil
}

func TestIdleSocketsAreClosed(t *testing.T) {
	s := newSet(t, false)
	open := map[string]bool{}
	s.Serve(func(t Tenant, _ string) (io.Closer, error) {
		open[t.Name] = true
		return closer(func() { delete(open, t.Name) }), nil
	})
	for i := range 2 * maxIdle {
		release, err := s.Confine(newRun(), Tenant{Name: strconv.Itoa(i)})
		if err != nil {
			t.Fatal(err)
		}
		if i > 0 {
			release()
		}
	}
	if len(open) != maxIdle+1 || !open["0"] {
		t.Errorf("the open sockets are %v; want %d idle ones and that of the running command", open, maxIdle)
	}
}

func TestDeletedDirectoryGetsANewSocket(t *testing.T) {
	s := newSet(t, false)
	opened, closed := 0, 0
	s.Serve(func(Tenant, string) (io.Closer, error) {
		opened++
		return closer(func() { closed++ }), nil
	})
	run := func() {
		release, err := s.Confine(newRun(), Tenant{Name: "ann"})
		if err != nil {
			t.Fatal(err)
		}
		release()
	}
	run()
	run()
	if err := os.RemoveAll(s.root); err != nil {
		t.Fatal(err)
	}
	if run(); opened != 2 || closed != 1 {
		t.Errorf("%d sockets were opened and %d closed, want 2 and 1", opened, closed)
	}
}
