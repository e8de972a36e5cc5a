//go:build e2e

package main_test

import (
	"bufio"
	"encoding/json"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// TestDashboard opens the dashboard through the printed link, as a browser would, and sees
// another node's failure there.
func TestDashboard(t *testing.T) {
	m := newMachine(t)
	a := m.start("a")
	b := m.start("b", "--join", a.invite())
	m.meets(a, b)
	// Use b's binary, because stopping node a checks that no process of its binary remains.
	ui := exec.Command(b.bin, "--dir", a.home, "ui", "--no-browser")
	out, err := ui.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := ui.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() {
		_ = ui.Process.Signal(os.Interrupt)
		_ = ui.Wait() // ProcessState has the status
		if code := ui.ProcessState.ExitCode(); code != 0 {
			t.Errorf("ui exited with %s after Ctrl-C", ui.ProcessState)
		}
	}()
	lines := bufio.NewScanner(out)
	lines.Scan()
	page, token, found := strings.Cut(lines.Text(), "#token=")
	if !found || !strings.HasPrefix(page, "http://127.0.0.1:") {
		t.Fatalf("got %q", lines.Text())
	}
	if text := fetch(t, page); !strings.Contains(text, "main.js") {
		t.Errorf("the page is %q", text)
	}
	state := func() string {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, page+"api/mesh", nil)
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Authorization", "Bearer "+token)
		resp, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		var mesh struct {
			Peers []struct{ Name, State string }
		}
		if err := json.NewDecoder(resp.Body).Decode(&mesh); err != nil {
			t.Fatal(err)
		}
		for _, p := range mesh.Peers {
			if p.Name == "b" {
				return p.State
			}
		}
		return ""
	}
	eventually(t, "the page shows b alive", func() bool { return state() == "alive" })
	b.kill()
	eventually(t, "the page shows b gone", func() bool { s := state(); return s == "suspect" || s == "dead" })
	a.interrupt()
}
