//go:build e2e

package pool_test

import (
	"bufio"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/base/frame"
	"github.com/meshnode/meshnode/internal/core/pool/calls"
	"github.com/meshnode/meshnode/internal/server/nodeapi"
	"github.com/meshnode/meshnode/testnet"
)

// socket is a client of a node's socket, as a program in any language would write it.
type socket struct {
	t    *testing.T
	conn net.Conn
	in   *bufio.Reader
}

func dial(t *testing.T, dir string, open map[string]any) *socket {
	t.Helper()
	conn, err := net.Dial("unix", filepath.Join(dir, "meshnode.sock"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(2 * time.Minute))
	fmt.Fprint(conn, "POST /v1/calls HTTP/1.1\r\nHost: node\r\nConnection: Upgrade\r\nUpgrade: meshnode-calls/1\r\n\r\n")
	s := &socket{t, conn, bufio.NewReader(conn)}
	resp, err := http.ReadResponse(s.in, nil)
	if err != nil || resp.StatusCode != http.StatusSwitchingProtocols {
		t.Fatalf("the node answered %v, %v", resp, err)
	}
	spec, _ := json.Marshal(open)
	s.say('O', string(spec))
	return s
}

func (s *socket) say(kind byte, parts ...string) {
	s.t.Helper()
	body := strings.Join(parts, "")
	frame := append(binary.BigEndian.AppendUint32(nil, uint32(len(body)+1)), kind)
	if _, err := s.conn.Write(append(frame, body...)); err != nil && !errors.Is(err, syscall.EPIPE) {
		s.t.Fatal(err) // the node closes a refused session, but the reason is still readable
	}
}

// next returns the next frame, skipping logs and worker counts. The ID is 0 if the frame has none.
func (s *socket) next() (kind frame.Kind, id uint64, text string) {
	s.t.Helper()
	for {
		kind, body, err := calls.ReadFrame(s.in)
		if errors.Is(err, io.EOF) {
			return 0, 0, ""
		}
		if err != nil {
			s.t.Fatal(err)
		}
		switch kind {
		case 'L', 'W':
			continue
		case 'Z':
			return kind, 0, string(body)
		}
		return kind, binary.BigEndian.Uint64(body), string(body[8:])
	}
}

func id(n uint64) string { return string(binary.BigEndian.AppendUint64(nil, n)) }

// serve serves a node's socket until the test ends.
func serve(t *testing.T, mesh *testnet.Net, i int) (dir string) {
	t.Helper()
	dir = t.TempDir()
	n := mesh.Node(i)
	server, err := nodeapi.Listen(n, dir, nil)
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- server.Run(context.Background()) }()
	t.Cleanup(func() {
		if err := errors.Join(server.Close(), <-ended); err != nil {
			t.Error(err)
		}
	})
	return dir
}

// TestCommands runs a worker command on three nodes, for a client of the first node's socket.
func TestCommands(t *testing.T) {
	mesh, err := testnet.Start(t.Context(), testnet.Config{Nodes: 3, AllowExec: true})
	if err != nil {
		t.Fatal(err)
	}
	defer mesh.Close()
	dir := serve(t, mesh, 0)
	exe, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	open := map[string]any{"command": answerVar + "=1 exec ./answer", "files": map[string]string{"answer": exe}, "once": true}

	t.Run("spread", func(t *testing.T) {
		s := dial(t, dir, open)
		// A worker can take long to start, so each answer causes another call until all nodes have answered.
		const outstanding = 600
		var sent uint64
		send := func() {
			s.say('C', id(sent), fmt.Sprint("call", sent))
			sent++
		}
		for range outstanding {
			send()
		}
		nodes, answered, killed := map[string]int{}, map[uint64]bool{}, false
		for {
			kind, call, text := s.next()
			if kind == 0 {
				break
			}
			if kind == 'G' {
				if !strings.Contains(text, `"status":-9`) {
					t.Errorf("a program that was killed ended with %s", text)
				}
				continue
			}
			fields := strings.Fields(text)
			if kind != 'R' || answered[call] || len(fields) != 3 || fields[0] != fmt.Sprint("call", call) {
				t.Fatalf("%c %d %q", kind, call, text)
			}
			answered[call] = true
			nodes[fields[1]]++
			if len(nodes) < 3 {
				send()
			} else if !killed {
				killed = true
				pid, _ := strconv.Atoi(fields[2])
				if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
					t.Error(err)
				}
				s.say('E')
			}
		}
		if uint64(len(answered)) != sent || !killed {
			t.Errorf("%d of %d calls were answered, by %v", len(answered), sent, nodes)
		}
	})
	t.Run("messages", func(t *testing.T) {
		s := dial(t, dir, open)
		s.say('C', id(1), "x")
		s.next()
		s.say('M', id(1), "you")
		if kind, from, text := s.next(); kind != 'M' || from != 1 || text != "heard you" {
			t.Errorf("%c %d %q", kind, from, text)
		}
		s.say('C', id(2), "hang")
		s.say('X', id(2))
		s.say('C', id(3), "die") // it is retried elsewhere
		for _, want := range []string{`"status":7`, `"status":7`, `"status":7`, "last words"} {
			_, _, text := s.next()
			if !strings.Contains(text, want) {
				t.Errorf("got %q, want %s", text, want)
			}
		}
	})
	t.Run("process", func(t *testing.T) {
		alone := map[string]any{"command": open["command"], "files": open["files"], "process": true, "here": true}
		s := dial(t, dir, alone)
		s.say('C', id(1), "die")
		for _, want := range []frame.Kind{'G', 'D', 0} {
			if kind, _, text := s.next(); kind != want {
				t.Errorf("%c %s, want %c", kind, text, want)
			}
		}
	})
	t.Run("refused", func(t *testing.T) {
		for _, c := range []struct {
			open map[string]any
			want string
		}{
			{map[string]any{"command": "nosuchprogram"}, "not found"},
			{map[string]any{"command": "true"}, "the worker exited"},
			{map[string]any{"command": "echo hello"}, "standard output"},
			{map[string]any{"command": "x", "require": []string{"gpu"}}, "gpu"},
			{map[string]any{"command": "x", "files": map[string]string{"a": "a"}}, "not absolute"},
			{map[string]any{}, "command"},
		} {
			s := dial(t, dir, c.open)
			s.say('C', id(1), "x")
			if kind, _, text := s.next(); kind != 'Z' || !strings.Contains(text, c.want) {
				t.Errorf("%v: %c %s, want %s", c.open, kind, text, c.want)
			}
		}
	})
}
