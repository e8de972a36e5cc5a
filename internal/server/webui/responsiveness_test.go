//go:build e2e

package webui

import (
	"fmt"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// TestBrowserResponsiveness navigates a page with 50 nodes and 10,000 task runs. Each interaction
// must complete, or show what is known so far, within 100 ms. The test measures the CPU time of the
// page's thread and takes the best of several rounds, because load on the machine inflates every
// other measure.
func TestBrowserResponsiveness(t *testing.T) {
	const within, rounds = 100.0, 12
	needs.Time(t, "it starts a browser")
	f := readFeed(t)
	s := newServer(f, NewPass())
	f.began = time.Now().Add(30*time.Second - f.last()) // the rest is replayed during the test
	for r := s.records.of(f.large); f.now < len(f.samples)-30; {
		_, err := r.explain(t.Context(), f)
		ok(t, err)
	}
	pass, at := openServer(t, s, time.Minute)
	b := browse(t, at)
	b.call("Performance.enable", map[string]any{"timeDomain": "threadTicks"}, nil)
	onRun := func(event string, x, y int) string {
		return fmt.Sprintf("point('%s', %d, %d)", event, x, y)
	}
	steps := []struct{ what, act, done string }{
		{"list more jobs", "document.querySelector('#jobs ~ p button').click()", "document.querySelectorAll('.jobs tbody tr').length > 25"},
		{"look at a node", "document.querySelector('.node button').click()", "document.querySelector('dialog[open] dl')"},
		{"close that", "document.querySelector('dialog button').click()", "!document.querySelector('dialog[open]')"},
		{"open the job", "document.querySelector('.jobs a').click()", "document.querySelector('.head h1')"},
		{"point at a run", onRun("pointermove", 500, 200), "!document.querySelector('.tip').hidden"},
		{"point at another", onRun("pointermove", 700, 290), "!document.querySelector('.tip').hidden"},
		{"drag to zoom in", onRun("pointerdown", 400, 200) + "," + onRun("pointermove", 600, 200) + "," +
			onRun("pointerup", 600, 200), "document.querySelector('.zoomed')"},
		{"reset the zoom", "key('Escape')", "!document.querySelector('.zoomed')"},
		{"go to a run by key", "key('ArrowRight')", "!document.querySelector('.tip').hidden"},
		{"zoom in by key", "key('+')", "document.querySelector('.zoomed')"},
		{"reset the zoom again", "key('Escape')", "!document.querySelector('.zoomed')"},
		{"open its history", "key('Enter')", "document.querySelector('dialog[open] h2')"},
		{"close the history", "document.querySelector('dialog button').click()", "!document.querySelector('dialog[open]')"},
		{"ask for logs", "document.querySelector('section[aria-labelledby=logs] button').click()",
			"document.querySelector('#logs ~ p button').disabled || document.querySelector('#logs ~ details')"},
		{"open one", "document.querySelector('#logs ~ details:nth-of-type(9) summary').click()",
			"document.querySelector('#logs ~ details:nth-of-type(9) pre')"},
		{"go back", "document.querySelector('.back a').click()", "document.querySelector('.nodes').checkVisibility()"},
	}
	best, waited := make([]float64, len(steps)), make([]float64, len(steps))
	for round, slow := 0, true; slow && round < rounds; round++ {
		slow = false
		b.visit(pass.Link(at), "light", 1200)
		b.wait("document.querySelectorAll('.node').length === 50 && document.querySelector('.jobs')")
		eval[any](b, `window.frame = () => new Promise(requestAnimationFrame);
			window.point = (type, x, y) => { const c = document.querySelector('.marks'), r = c.getBoundingClientRect();
				c.dispatchEvent(new PointerEvent(type, { pointerType: 'mouse', bubbles: true, clientX: r.x + x, clientY: r.y + y })); };
			window.key = (key) => document.querySelector('.marks').dispatchEvent(new KeyboardEvent('keydown', { key, bubbles: true }));
			window.took = async (act, done) => { const t = performance.now(); act();
				do { await frame(); if (performance.now() - t > 30000) throw new Error('timed out waiting for: ' + done); } while (!done());
				await frame(); return performance.now() - t; }; 0`)
		for i, s := range steps {
			before := b.cpuTime()
			wall := eval[float64](b, fmt.Sprintf("took(() => { %s; }, () => %s)", s.act, s.done))
			ms := b.cpuTime() - before
			if round == 0 || ms < best[i] {
				best[i] = ms
			}
			if round == 0 || wall < waited[i] {
				waited[i] = wall
			}
			slow = slow || best[i] > within
			switch s.what {
			case "open the job":
				b.wait("document.querySelector('.marks')?.getAttribute('aria-label').startsWith('1')") // more than 9,999
				b.shot("job")
			case "ask for logs":
				b.see("#logs ~ details")
			}
		}
	}
	for i, s := range steps {
		t.Logf("%4.0f ms to %s; by the clock %.0f", best[i], s.what, waited[i])
		if best[i] > within {
			t.Errorf("it takes %.0f ms to %s, at most %.0f", best[i], s.what, within)
		}
	}
}

// cpuTime returns the CPU time of the page's thread in milliseconds.
func (b *browser) cpuTime() float64 {
	b.t.Helper()
	var r struct {
		Metrics []struct {
			Name  string
			Value float64
		}
	}
	b.call("Performance.getMetrics", nil, &r)
	for _, m := range r.Metrics {
		if m.Name == "TaskDuration" {
			return 1000 * m.Value
		}
	}
	b.t.Fatal("the browser did not report its CPU time")
	return 0
}
