// Package progress shows the progress of jobs, transfers and drains on standard error.
//
// A [Display] is not safe for concurrent use.
package progress

import (
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/vbauerster/mpb/v8"
	"github.com/vbauerster/mpb/v8/decor"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/protocol"
)

// Display shows progress on standard error: a live bar on a terminal, and occasional lines
// elsewhere. It is not safe for concurrent use.
type Display struct {
	screen screen
	meter  meter
	now    func() time.Time
	away   string // the last reason that noteAway printed
	outage Outage
	Names  render.Names // used to replace peer IDs in a job's messages

	mu        sync.Mutex // lets Steps and Preparing run concurrently
	steps     steps
	preparing string
}

// steps is what Display.Steps has last shown.
type steps struct {
	text        string
	done, total int
}

// screen is the output of a display.
type screen interface {
	// draw shows text. A change of state is shown immediately.
	draw(now time.Time, text, state string, done, total int64)
	// note prints a line that stays on the screen.
	note(line string)
	close()
}

// New returns a display labeled with what.
func New(stderr *os.File, what string) *Display {
	d := &Display{now: time.Now}
	if render.IsInteractive(stderr) {
		d.screen = &lateBar{stderr: stderr, what: what}
	} else {
		d.screen = &lines{w: stderr, what: what, last: time.Now()}
	}
	return d
}

// Bytes shows a transfer's progress. It is a api.Progress.
func (d *Display) Bytes(done, total int64) {
	now := d.now()
	d.meter.add(sample{at: now, bytes: done})
	d.screen.draw(now, bytesText(done, total, d.meter.rate()), "", done, total)
}

// Job shows a job's progress.
func (d *Display) Job(st api.JobStatus) {
	if note := d.outage.Observe(st, nil); note != "" {
		d.Note("meshnode: " + note)
	}
	if st.Cause == protocol.CauseCutOff { // there is no progress to show
		return
	}
	now := d.now()
	d.meter.add(sample{now, st.BytesDone, st.Done})
	reason, remedy := render.Waiting(st, d.Names)
	st.Waiting = reason
	if st.Cause == protocol.CauseAway { // a bar would cut it off
		d.noteAway(reason, remedy)
		st.Waiting = "nodes are out of reach"
	}
	text := jobText(st, d.meter.rate(), d.meter.eta(st.Total))
	if _, preparing := render.BriefPreparation(st, d.Names); preparing != "" {
		text += ", preparing " + preparing
	}
	d.screen.draw(now, text, string(st.State)+st.Waiting, int64(st.Done), int64(st.Total))
}

// noteAway says why a job waits for nodes that are out of reach, unless it has just said so.
func (d *Display) noteAway(reason, remedy string) {
	if reason == d.away {
		return
	}
	d.away = reason
	d.Note("meshnode: the job is waiting: " + termtext.Printable(reason))
	if remedy != "" {
		d.Note("meshnode: " + termtext.Printable(remedy))
	}
}

// Steps shows text and the estimated time to finish total steps.
func (d *Display) Steps(text string, done, total int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	now := d.now()
	d.meter.add(sample{at: now, tasks: done})
	if eta := d.meter.eta(total); eta > 0 {
		text += ", " + render.Duration(eta) + " left"
	}
	d.steps = steps{text, done, total}
	d.drawSteps(now)
}

// Preparing adds a job's preparations to the line of Steps, with which it may run concurrently.
func (d *Display) Preparing(st api.JobStatus, names render.Names) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if _, text := render.BriefPreparation(st, names); text != d.preparing {
		d.preparing = text
		d.drawSteps(d.now())
	}
}

func (d *Display) drawSteps(now time.Time) {
	var parts []string
	if d.steps.text != "" {
		parts = append(parts, d.steps.text)
	}
	if d.preparing != "" {
		parts = append(parts, "preparing "+d.preparing)
	}
	d.screen.draw(now, strings.Join(parts, ", "), "", int64(d.steps.done), int64(d.steps.total))
}

// Note prints a line above the progress, unless it is empty.
func (d *Display) Note(line string) {
	if line != "" {
		d.screen.note(line)
	}
}

// Close clears the display.
func (d *Display) Close() { d.screen.close() }

const (
	// lineEvery is the minimum time between two lines.
	lineEvery = time.Second
	// idleEvery is the time after which an update is printed even without progress.
	idleEvery = 10 * time.Second
	// decile is the progress, in percent, that triggers a line.
	decile = 10
)

// lines prints progress as plain lines, at the rates given above.
type lines struct {
	w      io.Writer
	what   string
	last   time.Time // time of the last line, or of the start
	tenths int64
	state  string
}

func (l *lines) draw(now time.Time, text, state string, done, total int64) {
	var tenths int64
	if total > 0 {
		tenths = int64(float64(done) / float64(total) * 100 / decile)
	}
	since := now.Sub(l.last)
	interval := lineEvery
	if tenths == l.tenths {
		interval = idleEvery
	}
	if state == l.state && since < interval {
		return
	}
	l.last, l.tenths, l.state = now, tenths, state
	fmt.Fprintf(l.w, "%s: %s\n", l.what, text)
}

func (l *lines) note(line string) { fmt.Fprintln(l.w, line) }

func (l *lines) close() {}

// lateBar is a bar that appears with its first value, so that another one may come and go before that.
type lateBar struct {
	stderr *os.File
	what   string
	bar    *bar
}

func (l *lateBar) started() *bar {
	if l.bar == nil {
		l.bar = newBar(l.stderr, l.what)
	}
	return l.bar
}

func (l *lateBar) draw(now time.Time, text, state string, done, total int64) {
	l.started().draw(now, text, state, done, total)
}

func (l *lateBar) note(line string) { l.started().note(line) }

func (l *lateBar) close() {
	if l.bar != nil {
		l.bar.close()
	}
}

// barWidth is the width of a bar without its text.
const barWidth = 24

// bar is a live progress bar.
type bar struct {
	all  *mpb.Progress
	bar  *mpb.Bar
	text atomic.Pointer[string] // read by the bar's goroutine
}

func newBar(stderr *os.File, what string) *bar {
	b := &bar{all: mpb.New(mpb.WithOutput(stderr))}
	b.bar = b.all.New(0, mpb.BarStyle().Lbound("[").Filler("=").Tip(">").Padding(" ").Rbound("]"),
		mpb.BarWidth(barWidth),
		mpb.BarRemoveOnComplete(),
		mpb.PrependDecorators(decor.Name(what+" ")),
		mpb.AppendDecorators(decor.Any(func(decor.Statistics) string {
			if text := b.text.Load(); text != nil {
				return " " + *text
			}
			return ""
		})),
	)
	return b
}

func (b *bar) draw(_ time.Time, text, _ string, done, total int64) {
	b.text.Store(&text)
	b.bar.SetTotal(total, false)
	b.bar.SetCurrent(done)
}

func (b *bar) note(line string) { fmt.Fprintln(b.all, line) }

// close removes the bar.
func (b *bar) close() {
	b.bar.Abort(true)
	b.all.Wait()
}

// Drain shows the progress of a drain.
func (d *Display) Drain(st api.DrainStatus) {
	done, total := st.Moved, st.Bytes
	if total == 0 {
		done, total = int64(st.Held), int64(st.Roots)
	}
	d.screen.draw(d.now(), drainText(st), string(st.Phase), done, total)
}

// drainWaitText describes what a drain is waiting for. It returns "" if both counts are zero.
func drainWaitText(tasks, messages int) string {
	var waits []string
	if tasks > 0 {
		waits = append(waits, quantity.Count(tasks, "task")+" to finish")
	}
	if messages > 0 {
		waits = append(waits, quantity.Count(messages, "message")+" to be acknowledged")
	}
	if len(waits) == 0 {
		return ""
	}
	return ", waiting for " + strings.Join(waits, " and ")
}

func drainText(st api.DrainStatus) string {
	switch st.Phase {
	case api.DrainTasks:
		return "refusing new work" + drainWaitText(st.Running, st.Unheard)
	case api.DrainLedger:
		if st.JobsDone < st.Jobs {
			return fmt.Sprintf("handing over job state, %d of %s", st.JobsDone, quantity.Count(st.Jobs, "job"))
		}
		return "handing over job state" + drainWaitText(0, st.Unheard)
	case api.DrainData:
		if st.Roots == 0 {
			return "finding the data to replicate"
		}
		text := fmt.Sprintf("%d of %s", st.Held, render.Roots(st.Roots))
		if st.Bytes > 0 { // the sizes are known
			text += fmt.Sprintf(", %s of %s,", quantity.FormatBytes(st.Moved), quantity.FormatBytes(st.Bytes))
		}
		text += " held by other nodes"
		if st.Verified > 0 {
			text += ", " + quantity.FormatBytes(st.Verified) + " of copies verified"
		}
		if st.Short > 0 {
			text += fmt.Sprintf(", %d cannot be moved", st.Short)
		}
		return text
	}
	return "done"
}
