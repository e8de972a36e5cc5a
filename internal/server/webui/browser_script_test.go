//go:build e2e

package webui

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestBrowserShowsLogAndPlots(t *testing.T) {
	pass, at := open(t, newScriptNode(t), time.Minute)
	b := browse(t, at)
	for _, width := range []int{1200, 390} {
		b.visit(pass.Link(at), "light", width)
		b.click(".jobs a")
		b.wait(`[...document.querySelectorAll('.pictures img')].filter((e) => e.naturalWidth === 640 && e.checkVisibility()).length === 4`)
		b.wait(`document.querySelector('.pictures img[alt$=svg]').naturalWidth === 99`)
		b.wait(`document.querySelector('.log').textContent.startsWith('epoch 1\n')`)
		b.shot(fmt.Sprint("script-", width))

		headings := eval[[]string](b, `[...document.querySelectorAll('h2')].filter((e) => e.checkVisibility()).map((e) => e.textContent)`)
		equal(t, "the first sections", strings.Join(headings[:3], ", "), "Log, Returned files, What ran")
		text := eval[string](b, "document.querySelector('main').innerText")
		for _, want := range []string{"python train.py", "0123456789abcdef, with uncommitted changes", "2 CPUs, 0.5 GPUs", evilScript, hostile[1]} {
			equal(t, "shows "+want, strings.Contains(text, want), true)
		}
		for _, unwanted := range []string{"0/0", "meshnode/filesets"} {
			equal(t, "shows "+unwanted, strings.Contains(text, unwanted), false)
		}
		equal(t, "the page's width", eval[int](b, "document.documentElement.scrollWidth") <= width, true)
		b.checkTabOrder("script")
	}

	// A person may open a picture by itself.
	b.call("Browser.setDownloadBehavior", map[string]any{"behavior": "deny"}, nil)
	b.call("Page.navigate", map[string]any{"url": eval[string](b, `document.querySelector('.pictures img[alt$=svg]').src`)}, nil)
	b.click("button.retry")
	b.wait("document.title.startsWith('tune')")
	b.mu.Lock()
	defer b.mu.Unlock()
	if slices.ContainsFunc(b.asked, func(url string) bool { return strings.HasSuffix(url, "/taken") }) {
		t.Error("a returned file has run its script")
	}
}

func TestBrowserSearchesJobs(t *testing.T) {
	pass, at := open(t, newScriptNode(t), time.Minute)
	b := browse(t, at)
	b.visit(pass.Link(at), "light", 1200)
	lists := func(want string) {
		t.Helper()
		b.wait(`[...document.querySelectorAll('.jobs th a')].map((e) => e.textContent).join() === ` + quoted(t, want))
	}
	lists("Train,tune")
	b.click(".search input")
	b.call("Input.insertText", map[string]any{"text": "tu"}, nil)
	lists("tune")
	b.press("Backspace", 8)
	lists("Train,tune")
	b.press("Tab", 9)
	for range 4 {
		b.press("ArrowDown", 40)
	}
	lists("Train")
}
