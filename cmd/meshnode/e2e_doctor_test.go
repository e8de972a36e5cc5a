//go:build e2e

package main_test

import (
	"crypto/rand"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// finding is one result of doctor --json.
type finding struct {
	Check string `json:"check"`
	Level string `json:"level"`
	Text  string `json:"text"`
	Hint  string `json:"hint"`
}

// says waits until doctor exits with status and prints all of texts.
func (p *process) says(status int, texts ...string) {
	p.t.Helper()
	var out string
	defer func() {
		if p.t.Failed() {
			p.t.Logf("doctor of node %s said:\n%s", p.name, out)
		}
	}()
	eventually(p.t, "doctor of node "+p.name+" says "+strings.Join(texts, "; "), func() bool {
		var got int
		out, _, got = p.run("doctor")
		for _, text := range texts {
			if !strings.Contains(out, text) {
				return false
			}
		}
		return got == status
	})
}

// TestDoctor kills one of two nodes during a job that only it can run, and then lets another
// program take its port.
func TestDoctor(t *testing.T) {
	m := newMachine(t)
	a := m.start("a")
	b := m.start("b", "--join", a.invite(), "--allow-exec")
	m.meets(a, b)
	a.says(0, "1 other member alive and reachable", "for all roles", "only on loopback")
	b.says(0, "commands are not sandboxed")
	var found []finding
	a.json(&found, "doctor")
	if len(found) < 8 || found[0].Check != "peers" || found[0].Level != "ok" {
		t.Errorf("%+v", found)
	}

	eventually(t, "b has saved its peers", func() bool {
		_, err := os.Stat(filepath.Join(b.home, "mesh", "peers"))
		_, err2 := os.Stat(filepath.Join(b.home, "mesh", "members"))
		return err == nil && err2 == nil
	})

	in := filepath.Join(m.dir, "in")
	if err := os.WriteFile(in, []byte("a\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	a.must("run", "--map", "exec:sleep 600", "--in", in, "--detach")
	b.kill()
	a.says(1, "bad   peers", "the only other member cannot be reached", "b (", "has been dead", "nothing listens at 127.0.0.1:", "connection refused",
		"-> is meshnode running there?", "warn  jobs", "is waiting: ", "meshnode --dir "+a.home+" job explain")

	port, err := os.ReadFile(filepath.Join(b.home, "mesh", "port"))
	if err != nil {
		t.Fatal(err)
	}
	stop := occupyPort(t, "127.0.0.1:"+strings.TrimSpace(string(port)))
	a.says(1, "a program other than meshnode answers at 127.0.0.1:"+strings.TrimSpace(string(port)))
	b.says(1, "bad   node", "no node is running in "+b.home, "-> start it with: meshnode --dir "+b.home+" start",
		"another program is using tcp port "+strings.TrimSpace(string(port)), "accept connections: 1 of 1")
	stop()
	b = m.start("b")
	m.meets(a, b)
	a.says(0, "1 other member alive and reachable")
	a.interrupt()
	b.interrupt()
	a.says(1, "no node is running", "accept connections: 0 of 1")
}

// occupyPort listens on addr and answers with another protocol.
func occupyPort(t *testing.T, addr string) (stop func()) {
	t.Helper()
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
	return func() { _ = ln.Close(); <-ended }
}

// TestCertificateOutlastsItsTerm checks the directory of a mesh that was founded six years ago.
func TestCertificateOutlastsItsTerm(t *testing.T) {
	m := newMachine(t)
	p := &process{t: t, name: "old", bin: m.bin, home: filepath.Join(m.dir, "old")}
	directory := filepath.Join(p.home, "mesh")
	if err := os.MkdirAll(directory, 0o700); err != nil {
		t.Fatal(err)
	}
	meshKey, key := newKey(t, filepath.Join(directory, "mesh.key")), newKey(t, filepath.Join(directory, "identity.key"))
	id, err := peer.IDFromPrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	began := time.Now().Add(-protocol.MemberValidity - 365*24*time.Hour)
	chain, err := protocol.Found(meshKey, id, began)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(directory, "member.cert"), chain.Encode(), 0o600); err != nil {
		t.Fatal(err)
	}
	m.start("old").says(0, "renews itself, for all roles")
}

func newKey(t *testing.T, path string) crypto.PrivKey {
	t.Helper()
	key, _, err := crypto.GenerateEd25519Key(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	b, err := crypto.MarshalPrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, b, 0o600); err != nil {
		t.Fatal(err)
	}
	return key
}
