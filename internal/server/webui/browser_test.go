//go:build e2e

package webui

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/testkit/needs"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

// TestBrowserEscapesNames checks in every view that names containing markup are shown as text.
func TestBrowserEscapesNames(t *testing.T) {
	pass, at := open(t, &doer{fakeNode: newFakeNode(t), stored: map[string]string{}}, time.Minute)
	b := browse(t, at)
	shows := func(view string, wanted ...string) {
		t.Helper()
		for _, name := range wanted {
			b.wait(fmt.Sprintf("document.body.textContent.includes(%s)", quoted(t, name)))
		}
		b.shot(view)
		if eval[bool](b, `document.title === 'taken' || document.scripts.length !== 1 || document.images.length !== 1`) {
			t.Errorf("%s: a name was interpreted as markup: %s", view, eval[string](b, "document.documentElement.outerHTML"))
		}
	}
	b.visit(pass.Link(at), "light", 1200)
	shows("mesh", hostile...)
	b.click(".jobs a")
	shows("job", hostile[0], hostile[1], "Tasks by node")
	b.click("section[aria-labelledby=logs] button")
	b.see("details pre")
	shows("logs", hostile[1])
	b.click("section[aria-labelledby=logs] button:nth-of-type(3)")
	shows("followed", hostile...)
	b.click("button.link")
	b.see("dialog[open] ol")
	shows("story", hostile[0])
	b.press("Escape", 27)
	b.click("header a[href='#/files/']")
	b.see("tbody th")
	shows("files", hostile[1])
}

func quoted(t *testing.T, text string) string {
	t.Helper()
	b, err := json.Marshal(text)
	ok(t, err)
	return string(b)
}

// TestBrowserShowsDeath checks that the page shows a killed node as dead within two seconds. Load
// on the machine can only add delay, so the fastest attempt counts.
func TestBrowserShowsDeath(t *testing.T) {
	needs.Time(t, "it starts a browser")
	const within = 2 * time.Second
	testnet.Run(t, testnet.Config{Nodes: 6, Brisk: true}, func(t *testing.T, net *testnet.Net) {
		pass, at := open(t, direct{net.Node(0)}, maxWait)
		b := browse(t, at)
		b.visit(pass.Link(at), "light", 1200)
		b.wait("document.querySelectorAll('.node').length === 6")
		best := time.Hour
		for victim := 5; victim > 2 && best > within; victim-- {
			name := net.Node(victim).Status().Name
			began := time.Now()
			net.Kill(victim)
			b.wait(fmt.Sprintf("[...document.querySelectorAll('.node.gone')].some((n) => n.textContent.includes(%s))", quoted(t, name)))
			took := time.Since(began)
			t.Logf("%s shows as gone after %s", name, took.Round(time.Millisecond))
			best = min(best, took)
		}
		b.shot("death")
		if best > within {
			t.Errorf("a dead node shows after %s", best)
		}
	})
}

// direct adapts an in-process node to the Node interface.
type direct struct{ *node.Node }

func (d direct) LastCheckpoint(ctx context.Context, id protocol.CID, task string) (time.Time, bool, error) {
	return d.Batch().LastCheckpoint(ctx, id, task)
}

func (d direct) Commands(ctx context.Context, id protocol.CID) ([]api.CommandStatus, error) {
	return d.Batch().Commands(ctx, id)
}

func (d direct) TaskInput(ctx context.Context, id protocol.CID, task string, w io.Writer) error {
	return d.Batch().TaskInput(ctx, id, task, w)
}

func (d direct) Status(context.Context) (node.Status, error)         { return d.Node.Status(), nil }
func (d direct) Peers(context.Context) ([]node.Peer, error)          { return d.Node.Peers(), nil }
func (d direct) Checkup(ctx context.Context) ([]node.Finding, error) { return d.Node.Checkup(ctx), nil }
func (d direct) Activity(ctx context.Context) (node.Activity, error) {
	return d.Node.Activity(ctx), nil
}
func (d direct) Program() string { return "meshnode" }
func (d direct) JobUsage(ctx context.Context, job protocol.CID) (node.JobUsage, error) {
	return d.Node.JobUsage(ctx, job), nil
}
func (d direct) Explain(ctx context.Context, job protocol.CID, _ string) (node.Explanation, error) {
	return d.Node.Explain(ctx, job, nil)
}

const (
	axe    = "axe-core@4.14.1" // npm package that checks accessibility
	axeSum = "29348999450cdf2849a8e70b7912fc2da85a849da39c0d0d5394f51d4a9ed95c"
)

// axeSource returns the source code of axe-core.
func axeSource(t *testing.T) string {
	t.Helper()
	needs.Tools(t, "npm", "tar")
	dir := t.TempDir()
	pack := exec.Command("npm", "pack", "--silent", axe)
	pack.Dir = dir
	name, err := pack.Output()
	if err != nil {
		t.Fatalf("npm pack %s: %v", axe, err)
	}
	ok(t, exec.Command("tar", "-xzf", filepath.Join(dir, strings.TrimSpace(string(name))), "-C", dir, "package/axe.min.js").Run())
	text, err := os.ReadFile(filepath.Join(dir, "package", "axe.min.js"))
	ok(t, err)
	if sum := sha256.Sum256(text); hex.EncodeToString(sum[:]) != axeSum {
		t.Fatalf("%s has an unexpected checksum: %x", axe, sum)
	}
	return string(text)
}

// TestBrowserAccessibility checks every view for accessibility and keyboard navigation.
func TestBrowserAccessibility(t *testing.T) {
	needs.Time(t, "it starts a browser")
	source := axeSource(t)
	pass, at := open(t, &doer{fakeNode: newFakeNode(t), stored: map[string]string{}}, time.Minute)
	b := browse(t, at)
	b.call("Page.setBypassCSP", map[string]any{"enabled": true}, nil) // for axe-core
	for _, look := range []struct {
		scheme string
		width  int
	}{{"light", 1200}, {"dark", 1200}, {"light", 390}} {
		b.visit(pass.Link(at), look.scheme, look.width)
		eval[any](b, source+";0")
		check := func(view string) {
			t.Helper()
			b.shot(fmt.Sprint(view, "-", look.scheme, "-", look.width))
			for _, fault := range eval[[]string](b,
				`axe.run().then((r) => r.violations.map((v) => v.impact + ': ' + v.help + ': ' + v.nodes.map((n) => n.html).join(' ')))`) {
				t.Errorf("%s, %s, %d wide: %s", view, look.scheme, look.width, fault)
			}
			if wide := eval[int](b, "document.documentElement.scrollWidth"); wide > look.width {
				t.Errorf("%s is %d pixels wide in a window of %d", view, wide, look.width)
			}
			b.checkTabOrder(view)
		}
		b.see(".jobs")
		b.click(".run summary")
		check("mesh")
		b.click(".node button")
		b.see("dialog dl")
		check("node")
		b.press("Escape", 27)
		b.click(".jobs a")
		b.see(".marks")
		b.click("section[aria-labelledby=logs] button")
		b.see("details pre")
		check("job")
		b.click("button.link")
		b.see("dialog ol")
		check("story")
		b.press("Escape", 27)
		if heads := eval[int](b, `new Promise((done) => {
			addEventListener('hashchange', () => done([...document.querySelectorAll('h1')].filter((e) => e.checkVisibility()).length));
			document.querySelector("header a[href='#/files/']").click();
		})`); heads != 1 {
			t.Errorf("files, not known yet, %s, %d wide: %d headings", look.scheme, look.width, heads)
		}
		b.see("input[type=file]") // the job's table may still be there
		b.see("tbody th")
		check("files")
	}
}

// checkTabOrder checks that the Tab key reaches every interactive element.
func (b *browser) checkTabOrder(view string) {
	b.t.Helper()
	all := eval[int](b, `(() => {
		const open = document.querySelector('dialog[open]') || document;
		const can = (e) => e.checkVisibility() && !e.disabled;
		const all = [...open.querySelectorAll('*')].filter((e) => can(e) &&
			(e.matches('a[href], button, input, textarea, summary, [tabindex="0"]') || (e.onclick && e.localName !== 'dialog')));
		window.left = new Set(all);
		addEventListener('focusin', (e) => window.left.delete(e.target));
		document.activeElement.blur();
		return all.length;
	})()`)
	if all == 0 {
		b.t.Errorf("%s has no interactive elements", view)
	}
	for range 2*all + 20 { // scrollable boxes are tab stops too
		b.press("Tab", 9)
	}
	for _, left := range eval[[]string](b, "[...window.left].filter((e) => e.isConnected).map((e) => e.outerHTML)") {
		b.t.Errorf("%s: the tab key does not reach %s", view, left)
	}
}

// TestBrowserShowsPoolsAndFailures checks the parts of the overview, and that jobs come first.
func TestBrowserShowsPoolsAndFailures(t *testing.T) {
	pass, at := open(t, variedNode{newFakeNode(t)}, time.Minute)
	b := browse(t, at)
	b.visit(pass.Link(at), "light", 1400)
	shows := func(selector string, texts ...string) {
		t.Helper()
		for _, text := range texts {
			b.wait(fmt.Sprintf("%s?.textContent.includes(%s)", first(selector), quoted(t, text)))
		}
	}
	shows("main section", "Jobs")
	shows(".pool", "pool "+hostile[0], "2 workers", "3 of 8", "5 calls")
	shows(".failures:has(li span)", "args "+hostile[1], hostile[4], hostile[0])
	shows(".jobs", "2 calls failed", "KeyError: "+hostile[1], "1 item failed", "the input is lost", "Port 6006", "meshnode forward baf",
		`Waits for "train" to finish`, "scheduled", "2 runs", "@daily")
	equal(t, "a state that looks like success or like a problem", eval[int](b, "document.querySelectorAll('.pill.final, .pill.waits').length"), 0)
	shows(".meters:has(dt)", "50% of 4 cores", "2.0 of 8.0 GiB")
	b.click(".jobs a")
	shows(".box:has(.failures)", "args "+hostile[1], "log "+hostile[1])
	shows("section[aria-labelledby=ports]", "6006", "meshnode forward baf")
	shows("section[aria-labelledby=usage]", "up to 1.5 cores", "up to 3.0 GiB", "up to 90%", "up to 5.0 GiB", "for the 15 s", "mean of 4 s")
}
