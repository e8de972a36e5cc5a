package sse

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// TestRepeat uses a handler whose response changes on every third call and finally fails.
func TestRepeat(t *testing.T) {
	var asked atomic.Int64
	s := httptest.NewServer(Repeat(time.Millisecond, func(w http.ResponseWriter, r *http.Request) {
		n := asked.Add(1)
		if n > 9 || r.URL.Path == "/none" {
			http.Error(w, "gone", http.StatusNotFound)
			return
		}
		fmt.Fprintf(w, "answer %d\nin two lines", n/3)
	}))
	defer s.Close()
	get := func(path, accept string) (*http.Response, string) {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, s.URL+path, nil)
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Accept", accept)
		resp, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		b, err := io.ReadAll(resp.Body)
		if err != nil {
			t.Fatal(err)
		}
		return resp, string(b)
	}
	if resp, body := get("/", "application/json"); resp.Header.Get("Content-Type") == ContentType || body != "answer 0\nin two lines" {
		t.Errorf("a plain request got %q", body)
	}
	resp, body := get("/", ContentType)
	if resp.Header.Get("Content-Type") != ContentType {
		t.Errorf("the content type is %q", resp.Header.Get("Content-Type"))
	}
	var events []string
	for lines := bufio.NewScanner(strings.NewReader(body)); lines.Scan(); {
		events = append(events, lines.Text())
	}
	want := "data: answer 0|data: in two lines||data: answer 1|data: in two lines||data: answer 2|data: in two lines||" +
		"data: answer 3|data: in two lines||data: gone|"
	if got := strings.Join(events, "|"); got != want {
		t.Errorf("got the events %q, want %q", got, want)
	}
	if resp, body := get("/none", ContentType); resp.StatusCode != http.StatusNotFound || body != "gone\n" {
		t.Errorf("a failing handler returned %s %q", resp.Status, body)
	}
}
