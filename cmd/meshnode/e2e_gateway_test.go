//go:build e2e

package main_test

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestHTTPGateway reads a file from a node's gateway with a plain HTTP client, both directly
// and as a CAR file that another mesh imports.
func TestHTTPGateway(t *testing.T) {
	m := newMachine(t)
	a := m.start("a", "--gateway", "127.0.0.1:0")
	var st struct {
		Gateway string `json:"gateway"`
	}
	a.json(&st, "status")
	if !strings.HasPrefix(st.Gateway, "127.0.0.1:") {
		t.Fatalf("the gateway is at %q", st.Gateway)
	}
	if text := a.must("status"); !strings.Contains(text, "http://"+st.Gateway+"/ipfs/CID") {
		t.Errorf("status does not show the gateway:\n%s", text)
	}
	path := filepath.Join(m.dir, "file.txt")
	if err := os.WriteFile(path, []byte("some text"), 0o600); err != nil {
		t.Fatal(err)
	}
	id := strings.TrimSpace(a.must("add", path))
	url := "http://" + st.Gateway + "/ipfs/" + id
	if got := fetch(t, url); got != "some text" {
		t.Errorf("got %q", got)
	}
	for from, text := range map[string]string{"the gateway": fetch(t, "http://"+st.Gateway+"/metrics"), "the command": a.must("metrics")} {
		if !strings.Contains(text, "# TYPE meshnode_tasks_running gauge\nmeshnode_tasks_running 0\n") ||
			!strings.Contains(text, `meshnode_members{state="alive"} 1`) {
			t.Errorf("%s counts\n%s", from, text)
		}
	}
	car := filepath.Join(m.dir, "file.car")
	if err := os.WriteFile(car, []byte(fetch(t, url+"?format=car")), 0o600); err != nil {
		t.Fatal(err)
	}
	b := m.start("b")
	if got := strings.TrimSpace(b.must("car", "import", car)); got != id {
		t.Errorf("imported %s, not %s", got, id)
	}
	if got := b.must("cat", id); got != "some text" {
		t.Errorf("got %q", got)
	}
	a.interrupt()
	if _, err := http.Get(url); err == nil {
		t.Error("the gateway outlives its node")
	}
	b.interrupt()
}

func fetch(t *testing.T, url string) string {
	t.Helper()
	resp, err := http.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK {
		t.Fatalf("%s: %s, %v: %s", url, resp.Status, err, b)
	}
	return string(b)
}
