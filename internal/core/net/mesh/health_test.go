package mesh

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/net/mesh/auth"
	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
	"github.com/meshnode/meshnode/internal/core/net/mesh/dial"
	"github.com/meshnode/meshnode/internal/core/net/mesh/meshtest"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
	"github.com/meshnode/meshnode/protocol"
)

// contactOf returns the contact for p in the health report of r.
func contactOf(r *testNode, p peer.ID) Contact {
	for _, c := range r.Health().Contacts {
		if c.ID == p {
			return c
		}
	}
	return Contact{}
}

func TestHealthReportsDialFailure(t *testing.T) {
	simulate(t, func(t *testing.T) {
		a, b := pair(t)
		h := a.Health()
		if h.Accepted < 1 || len(h.Listen) != 1 || h.Newcomer || len(h.Roles) != 4 || time.Until(h.Until) < 24*time.Hour {
			t.Errorf("%+v", h)
		}
		meshtest.Await(t, "the member to be healthy", func() bool { // on a busy machine it may be suspected briefly
			c := contactOf(a, b.ID())
			return c.Connected && !c.Foreign && !c.Expired && c.Failure == nil && c.State == view.StateAlive && c.Name == "test"
		})
		b.Kill()
		meshtest.Await(t, "dials to the killed member to be refused", func() bool {
			c := contactOf(a, b.ID())
			return !c.Connected && c.Failure != nil && c.Failure.Cause == dial.CauseRefused && c.State != view.StateAlive
		})
	})
}

// TestHealthReportsForeignService puts another program at a dead member's address.
func TestHealthReportsForeignService(t *testing.T) {
	t.Parallel()
	a, b := pair(t)
	addr := b.Health().Listen[0]
	b.Kill()
	ln, err := net.Listen("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for {
			c, err := ln.Accept()
			if err != nil {
				return
			}
			_, _ = c.Write([]byte("220 mail.example ESMTP\r\n"))
			_ = c.Close()
		}
	}()
	meshtest.Await(t, "the foreign service to be detected", func() bool {
		f := contactOf(a, b.ID()).Failure
		return f != nil && f.Cause == dial.CauseStranger && f.Addr == addr
	})
	_ = ln.Close()
	<-ended
}

func TestHealthReportsRejectedPeers(t *testing.T) {
	simulate(t, func(t *testing.T) {
		a := start(t, testConfig(t))
		cfg := joining(t, a)
		b := start(t, cfg)
		awaitAlive(t, 2, a, b)
		cfg.Dir = t.TempDir() // reuse the token
		c := launch(t, cfg)
		if err := <-c.err; !errors.Is(err, auth.ErrSpent) {
			t.Fatalf("the second of a token: %v", err)
		}
		strays := a.Health().Strays
		if len(strays) != 1 || strays[0].ID != c.ID() || !errors.Is(strays[0].Err, auth.ErrSpent) {
			t.Errorf("%+v", strays)
		}
	})
}

// TestRefusedTokenIsForgotten joins with a spent token and then with a new one.
func TestRefusedTokenIsForgotten(t *testing.T) {
	simulate(t, func(t *testing.T) {
		a := start(t, testConfig(t))
		spent := joining(t, a)
		b := start(t, spent)
		awaitAlive(t, 2, a, b)
		spent.Dir = t.TempDir()
		if err := <-launch(t, spent).err; !errors.Is(err, auth.ErrSpent) {
			t.Fatalf("the second of a token: %v", err)
		}
		fresh := joining(t, a)
		fresh.Dir = spent.Dir
		awaitAlive(t, 3, a, b, start(t, fresh))
	})
}

func TestLook(t *testing.T) {
	t.Parallel()
	empty := filepath.Join(t.TempDir(), "none")
	if r := Inspect(empty, time.Now()); r.ID != "" || r.KeyErr != nil {
		t.Errorf("nothing there: %+v", r)
	}
	if _, err := os.Stat(empty); err == nil {
		t.Error("looking made a directory")
	}
	a, b := pair(t)
	port := b.Health().Listen[0]
	if err := errors.Join(b.Close(), a.Close()); err != nil {
		t.Fatal(err)
	}
	r := Inspect(string(b.dir), time.Now())
	if len(r.Damaged) > 0 || r.ID != b.ID() || r.Mesh.String() != b.MeshID() || r.CertErr != nil || r.KeyErr != nil || "127.0.0.1:"+r.Port != port {
		t.Errorf("%+v", r)
	}
	if len(r.Known) != 1 || r.Known[0].ID != a.ID() || len(r.Known[0].Addrs) != 1 {
		t.Errorf("it knows %+v", r.Known)
	}
	later := time.Now().Add(protocol.MemberValidity + time.Hour)
	if r := Inspect(string(b.dir), later); r.CertErr != nil || len(r.Roles) == 0 || len(r.Known) != 1 {
		t.Errorf("years later: %+v", r)
	}
	if err := os.WriteFile(filepath.Join(string(b.dir), datadir.IdentityFile), []byte("x"), 0o600); err != nil {
		t.Fatal(err)
	}
	if r := Inspect(string(b.dir), time.Now()); r.KeyErr == nil {
		t.Errorf("a damaged key: %+v", r)
	}
}
