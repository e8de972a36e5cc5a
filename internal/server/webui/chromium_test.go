//go:build e2e

package webui

import (
	"bufio"
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// screenshotsEnv is the environment variable that names a directory for screenshots.
const screenshotsEnv = "MESHNODE_TEST_SHOTS"

// browserTimeout limits each browser operation. It allows for a heavily loaded machine.
const browserTimeout = time.Minute

// browser is a headless Chromium, driven over two pipes with the DevTools protocol
// (https://chromedevtools.github.io/devtools-protocol/).
type browser struct {
	t    *testing.T
	base string // the only URL prefix that the page may request
	to   *os.File

	mu      sync.Mutex
	last    int
	answers map[int]chan reply
	session string
	asked   []string // requested URLs
	faults  []string // script exceptions
}

type reply struct {
	ID     int
	Method string
	Params json.RawMessage
	Result json.RawMessage
	Error  *struct{ Message string }
}

// browse opens a blank page for the duration of the test. The test fails if the page contacts
// anything but the server at the given address.
func browse(t *testing.T, at net.Addr) *browser {
	t.Helper()
	needs.Time(t, "it starts a browser")
	needs.Tools(t, "chromium")
	theirs, to, err := os.Pipe()
	ok(t, err)
	from, mine, err := os.Pipe()
	ok(t, err)
	c := exec.Command("chromium", "--headless=new", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-dev-shm-usage",
		"--disable-background-networking", "--disable-component-update", "--disable-sync", "--user-data-dir="+t.TempDir(), "--remote-debugging-pipe")
	if os.Geteuid() == 0 {
		c.Args = append(c.Args, "--no-sandbox") // Chromium refuses to start as root with its sandbox
	}
	c.Args = append(c.Args, "about:blank")
	c.ExtraFiles = []*os.File{theirs, mine} // Chromium expects descriptors 3 and 4
	ok(t, c.Start())
	_, _ = theirs.Close(), mine.Close()
	b := &browser{t: t, base: "http://" + at.String() + "/", to: to, answers: map[int]chan reply{}}
	read := make(chan struct{})
	go func() {
		defer close(read)
		b.read(from)
	}()
	t.Cleanup(func() {
		b.send("", "Browser.close", nil)
		_ = to.Close()
		late := time.AfterFunc(browserTimeout, func() { _ = c.Process.Kill() })
		_ = c.Wait() // the exit status is irrelevant
		late.Stop()
		_ = from.Close()
		<-read
		b.check()
	})
	var target struct{ TargetID, SessionID string }
	b.call("Target.createTarget", map[string]any{"url": "about:blank"}, &target)
	b.call("Target.attachToTarget", map[string]any{"targetId": target.TargetID, "flatten": true}, &target)
	b.session = target.SessionID
	for _, domain := range []string{"Page", "Network", "Runtime"} {
		b.call(domain+".enable", nil, nil)
	}
	return b
}

// check verifies that the page made no external request and that no script threw.
func (b *browser) check() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, url := range b.asked {
		if !strings.HasPrefix(url, b.base) && url != "about:blank" {
			b.t.Errorf("the page requested %s", url)
		}
	}
	if len(b.asked) < 5 {
		b.t.Errorf("only %d requests were seen", len(b.asked))
	}
	for _, fault := range b.faults {
		b.t.Errorf("a script failed: %s", fault)
	}
}

func (b *browser) read(from *os.File) {
	all := bufio.NewReader(from)
	for {
		text, err := all.ReadBytes(0)
		if err != nil {
			return
		}
		var r reply
		if json.Unmarshal(bytes.TrimRight(text, "\x00"), &r) == nil {
			b.dispatch(r)
		}
	}
}

func (b *browser) dispatch(r reply) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch r.Method {
	case "":
		if c := b.answers[r.ID]; c != nil {
			c <- r
			delete(b.answers, r.ID)
		}
	case "Network.requestWillBeSent", "Network.webSocketCreated":
		var p struct {
			URL     string
			Request struct{ URL string }
		}
		_ = json.Unmarshal(r.Params, &p)
		b.asked = append(b.asked, p.URL+p.Request.URL)
	case "Runtime.exceptionThrown":
		b.faults = append(b.faults, string(r.Params))
	}
}

// send sends a command and returns the channel for its reply.
func (b *browser) send(session, method string, params any) chan reply {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.last++
	c := make(chan reply, 1)
	b.answers[b.last] = c
	m := map[string]any{"id": b.last, "method": method}
	if params != nil {
		m["params"] = params
	}
	if session != "" {
		m["sessionId"] = session
	}
	text, err := json.Marshal(m)
	if err == nil {
		_, err = b.to.Write(append(text, 0))
	}
	if err != nil {
		c <- reply{Error: &struct{ Message string }{err.Error()}}
	}
	return c
}

// call sends a command and waits for its result.
func (b *browser) call(method string, params, result any) {
	b.t.Helper()
	select {
	case r := <-b.send(b.session, method, params):
		if r.Error != nil {
			b.t.Fatalf("%s: %s", method, r.Error.Message)
		}
		if result != nil {
			ok(b.t, json.Unmarshal(r.Result, result))
		}
	case <-time.After(browserTimeout):
		b.t.Fatalf("%s: the browser does not answer", method)
	}
}

// eval evaluates a JavaScript expression in the page, awaiting it if it is a promise.
func eval[T any](b *browser, js string) (value T) {
	b.t.Helper()
	var r struct {
		Result           struct{ Value json.RawMessage }
		ExceptionDetails json.RawMessage
	}
	b.call("Runtime.evaluate", map[string]any{"expression": js, "awaitPromise": true, "returnByValue": true, "userGesture": true}, &r)
	if r.ExceptionDetails != nil {
		b.t.Fatalf("%.200s: %s", js, r.ExceptionDetails)
	}
	if r.Result.Value != nil { // undefined has no value
		ok(b.t, json.Unmarshal(r.Result.Value, &value))
	}
	return value
}

// wait waits until an expression is true.
func (b *browser) wait(js string) {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.t.Context(), browserTimeout)
	defer cancel()
	for !eval[bool](b, "!!("+js+")") {
		select {
		case <-time.After(20 * time.Millisecond):
		case <-ctx.Done():
			b.shot("failed")
			b.t.Fatalf("timed out waiting for %s; the page shows: %.3000s", js, eval[string](b, "document.body.innerText"))
		}
	}
}

// first returns an expression for the first visible match of a selector. Other views stay in the
// document but are hidden.
func first(selector string) string {
	return fmt.Sprintf("[...document.querySelectorAll(%q)].find((e) => e.checkVisibility())", selector)
}

// see waits until a match of the selector is visible.
func (b *browser) see(selector string) {
	b.t.Helper()
	b.wait(first(selector))
}

// visit opens a link with the given color scheme and window width.
func (b *browser) visit(link, scheme string, width int) {
	b.t.Helper()
	b.call("Emulation.setDeviceMetricsOverride", map[string]any{"width": width, "height": 900, "deviceScaleFactor": 1, "mobile": false}, nil)
	b.call("Emulation.setEmulatedMedia", map[string]any{"features": []map[string]string{{"name": "prefers-color-scheme", "value": scheme}}}, nil)
	b.call("Page.navigate", map[string]any{"url": "about:blank"}, nil) // otherwise only the fragment would change
	b.call("Page.navigate", map[string]any{"url": link}, nil)
	b.see("main section")
}

// click clicks the center of the first visible match of a selector.
func (b *browser) click(selector string) {
	b.t.Helper()
	b.see(selector)
	center := fmt.Sprintf(`(() => { const e = %s; e.scrollIntoView({ block: 'center' });
		const r = e.getClientRects()[0]; return [r.x + r.width / 2, r.y + r.height / 2]; })()`, first(selector))
	var at [2]float64
	for range 10 { // an answer of the server or a screenshot may move the element
		now := eval[[2]float64](b, center)
		if now == at {
			break
		}
		at = now
		b.mouse("mouseMoved", at[0], at[1])
	}
	b.mouse("mousePressed", at[0], at[1])
	b.mouse("mouseReleased", at[0], at[1])
}

func (b *browser) mouse(what string, x, y float64) {
	b.t.Helper()
	p := map[string]any{"type": what, "x": x, "y": y}
	if what != "mouseMoved" {
		p["button"], p["clickCount"] = "left", 1
	}
	b.call("Input.dispatchMouseEvent", p, nil)
}

// press presses a key, given by its name and key code.
func (b *browser) press(key string, code int) {
	b.t.Helper()
	p := map[string]any{"type": "keyDown", "key": key, "code": key, "windowsVirtualKeyCode": code}
	if key == "Enter" {
		p["text"] = "\r"
	}
	b.call("Input.dispatchKeyEvent", p, nil)
	b.call("Input.dispatchKeyEvent", map[string]any{"type": "keyUp", "key": key, "code": key, "windowsVirtualKeyCode": code}, nil)
}

// shot saves a screenshot if screenshotsEnv is set.
func (b *browser) shot(name string) {
	b.t.Helper()
	dir := os.Getenv(screenshotsEnv)
	if dir == "" {
		return
	}
	var r struct{ Data string }
	b.call("Page.captureScreenshot", map[string]any{"captureBeyondViewport": true}, &r)
	png, err := base64.StdEncoding.DecodeString(r.Data)
	ok(b.t, err)
	ok(b.t, os.WriteFile(filepath.Join(dir, strings.ReplaceAll(b.t.Name(), "/", "-")+"-"+name+".png"), png, 0o600))
}
