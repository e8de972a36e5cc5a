package top

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	tea "charm.land/bubbletea/v2"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// press sends keys, each either the name of a special key or text to type.
func (m *model) press(keys ...string) {
	special := map[string]rune{"enter": tea.KeyEnter, "esc": tea.KeyEscape, "down": tea.KeyDown, "up": tea.KeyUp, "backspace": tea.KeyBackspace}
	for _, k := range keys {
		if code, is := special[k]; is {
			m.Update(tea.KeyPressMsg{Code: code})
			continue
		}
		for _, r := range k {
			m.Update(tea.KeyPressMsg{Code: r, Text: string(r)})
		}
	}
}

func TestTop(t *testing.T) {
	began := time.Now().Add(-time.Minute)
	shot := &Snapshot{At: began.Add(90 * time.Second), ReceivedRate: 3 << 20}
	for i := range 40 {
		shot.Nodes = append(shot.Nodes, api.Peer{
			Name: fmt.Sprintf("node-%02d", i), State: api.Alive, Slots: 4, Running: i % 5, Load: float64(i), FreeDisk: 1 << 40,
		})
		shot.Jobs = append(shot.Jobs, api.JobStatus{
			Job: protocol.NewCID(protocol.CodecRaw, []byte{byte(i)}), Name: fmt.Sprintf("job-%02d", i),
			State: protocol.StateRunning, Done: i, Total: 40, Started: &began, Submitter: "owner",
		})
	}
	shot.Nodes[3].State, shot.Nodes[3].Load = api.Dead, 1000
	shot.Nodes[7].Name = "seven\x1b[2J\n"
	shot.Jobs[0].State = protocol.StateFinal
	shot.Nodes[39].FreeDisk = 0 // no load report yet
	m := &model{fetch: func(*Snapshot, string) (*Snapshot, error) { return shot, nil }}
	m.Update(tea.WindowSizeMsg{Width: 100, Height: 24})
	m.Update(m.refresh(""))
	screen := func() string {
		t.Helper()
		text := m.View().Content
		lines := strings.Split(text, "\n")
		if len(lines) != 24 {
			t.Errorf("%d lines on a screen of 24:\n%s", len(lines), text)
		}
		for _, l := range lines {
			if len(l) > 100 || strings.Contains(l, "\x1b") {
				t.Errorf("a line is too long or contains an escape sequence: %q", l)
			}
		}
		return text
	}
	shows := func(what string, words ...string) {
		t.Helper()
		text := screen()
		for _, w := range words {
			if word, not := strings.CutPrefix(w, "!"); strings.Contains(text, word) == not {
				t.Errorf("%s: %q in\n%s", what, w, text)
			}
		}
	}
	shows("first", "39 nodes up", "receives 3.0 MiB/s", "node-39", "!0 B  ", "!node-01", "!node-03", "job-01", "!job-00", "1m30s", "and 3")
	m.press("r")
	shows("reversed", "node-00", "!node-39")
	m.press("r", "s", "s")
	shows("by name", "node-00", "!node-39")
	m.press("a", "down", "down")
	shows("with ended jobs, moved", "!job-01", "!job-02", "job-03")
	m.press("/", "SEVX", "backspace", "enter")
	shows("filtered", `seven\u001b[2J\n`, "!node-00", "!job-02")
	m.press("esc")
	shows("all again", "node-00", "job-01")
	m.press("/", "job-00", "enter")
	shows("an ended job", "job-00", "succeeded")
	m.press("esc")
	m.Init()
	old := m.generation
	m.Update(timeoutMsg{old})
	shows("the node hangs", "node-00", "the node is not responding; last update at "+shot.At.Format(time.TimeOnly))
	m.Update(m.refresh(""))
	m.Update(timeoutMsg{old})
	shows("it answers again", "!not responding")
	m.fetch = func(*Snapshot, string) (*Snapshot, error) { return nil, errors.New("the node went away") }
	m.Update(m.refresh(""))
	shows("the node is gone", "node-00", "the node went away")
	if _, quit := m.Update(tea.KeyPressMsg{Code: 'q', Text: "q"}); quit == nil {
		t.Error("q did not quit")
	}
	m.Update(tea.WindowSizeMsg{Width: 3, Height: 2}) // nothing fits
	m.View()
}

// TestCounterDelta checks that a rate is not negative after a node restarts.
func TestCounterDelta(t *testing.T) {
	for _, c := range []struct{ before, after, want int64 }{{0, 5, 5}, {5, 7, 2}, {7, 7, 0}, {1 << 30, 10, 10}} {
		if got := counterDelta(c.before, c.after); got != c.want {
			t.Errorf("from %d to %d: %d, want %d", c.before, c.after, got, c.want)
		}
	}
}
