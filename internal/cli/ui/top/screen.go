package top

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	tea "charm.land/bubbletea/v2"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/core/job/overview"
)

// model is the state of the interactive screen.
type model struct {
	fetch      func(before *Snapshot, filter string) (*Snapshot, error)
	program    string // see Run
	shown      *Snapshot
	err        error // error of the last refresh
	generation int   // generation of the current refresh
	late       bool  // the current refresh has taken longer than responseTimeout

	width, height int
	color         bool // failures are red
	order         int  // index into sortOrders
	reverse       bool
	filter        string
	typing        bool // the user is editing the filter
	ended         bool // show jobs that have ended
	skip          int  // scroll position in the jobs
}

// sortOrders are the columns by which nodes are sorted, busiest first.
var sortOrders = []struct {
	name string
	by   func(p, q api.Peer) int
}{
	{"load", func(p, q api.Peer) int { return cmp.Compare(q.Load, p.Load) }},
	{"running", func(p, q api.Peer) int { return cmp.Compare(q.Running, p.Running) }},
	{"name", func(p, q api.Peer) int { return cmp.Compare(p.Name, q.Name) }},
	{"free disk", func(p, q api.Peer) int { return cmp.Compare(p.FreeDisk, q.FreeDisk) }},
	{"latency", func(p, q api.Peer) int { return cmp.Compare(q.Latency, p.Latency) }},
}

// Messages: snapshotMsg carries a snapshot, and refreshMsg triggers the next refresh.
type (
	snapshotMsg struct {
		shot *Snapshot
		err  error
	}
	refreshMsg struct{}
	timeoutMsg struct{ look int } // sent responseTimeout after that refresh began
)

// responseTimeout is the time after which the screen reports an unresponsive node. The request itself
// may take much longer to fail.
const responseTimeout = 3 * time.Second

// Init implements tea.Model.
func (m *model) Init() tea.Cmd { return m.begin() }

// begin starts a refresh.
func (m *model) begin() tea.Cmd {
	m.generation++
	look := m.generation
	filter := m.filter // the user may edit it during the refresh
	refresh := func() tea.Msg { return m.refresh(filter) }
	return tea.Batch(refresh, tea.Tick(responseTimeout, func(time.Time) tea.Msg { return timeoutMsg{look} }))
}

func (m *model) refresh(filter string) tea.Msg {
	s, err := m.fetch(m.shown, filter)
	return snapshotMsg{s, err}
}

// Update implements tea.Model.
func (m *model) Update(msg tea.Msg) (tea.Model, tea.Cmd) {
	switch msg := msg.(type) {
	case tea.WindowSizeMsg:
		m.width, m.height = msg.Width, msg.Height
	case snapshotMsg:
		m.err = msg.err
		if msg.err == nil {
			m.shown = msg.shot
		}
		m.late = false
		m.generation++ // invalidates the pending timeoutMsg
		return m, tea.Tick(refreshInterval, func(time.Time) tea.Msg { return refreshMsg{} })
	case refreshMsg:
		return m, m.begin()
	case timeoutMsg:
		m.late = m.late || msg.look == m.generation
	case tea.KeyPressMsg:
		if m.typing {
			m.typed(msg)
			return m, nil
		}
		return m, m.pressed(msg.String())
	}
	return m, nil
}

// typed handles a key while the user edits the filter.
func (m *model) typed(key tea.KeyPressMsg) {
	switch key.String() {
	case "enter":
		m.typing = false
	case "esc", "ctrl+c":
		m.typing, m.filter = false, ""
	case "backspace":
		if letters := []rune(m.filter); len(letters) > 0 {
			m.filter = string(letters[:len(letters)-1])
		}
	default:
		m.filter += key.Text
	}
	m.skip = 0
}

func (m *model) pressed(key string) tea.Cmd {
	switch key {
	case "q", "ctrl+c":
		return tea.Quit
	case "s":
		m.order = (m.order + 1) % len(sortOrders)
	case "r":
		m.reverse = !m.reverse
	case "a":
		m.ended, m.skip = !m.ended, 0
	case "/":
		m.typing = true
	case "esc":
		m.filter, m.skip = "", 0
	case "down", "j":
		m.skip++
	case "up", "k":
		m.skip--
	case "pgdown", "space":
		m.skip += m.height / 2
	case "pgup":
		m.skip -= m.height / 2
	case "home":
		m.skip = 0
	}
	m.skip = max(0, min(m.skip, len(m.entries())-1))
	return nil
}

// View implements tea.Model.
func (m *model) View() tea.View {
	lines := []string{"connecting to the node ..."}
	if m.shown != nil {
		lines = m.tables(max(0, m.height-1))
	}
	for len(lines) < m.height-1 {
		lines = append(lines, "")
	}
	foot := "q quit  s sort: " + sortOrders[m.order].name + "  r reverse  / filter  a ended jobs  arrows scroll"
	if m.ended && m.shown != nil && m.shown.Older > 0 {
		foot = "older jobs: job ls  " + foot
	}
	switch {
	case m.typing:
		foot = "filter: " + termtext.Printable(m.filter) + "_   enter applies, esc clears"
	case m.late && m.shown != nil:
		foot = "the node is not responding; last update at " + m.shown.At.Format(time.TimeOnly) + "   q quit"
	case m.err != nil:
		foot = "update failed: " + termtext.Printable(m.err.Error()) + "   q quit"
	case m.filter != "":
		foot = "filter: " + termtext.Printable(m.filter) + "; esc clears  " + foot
	}
	v := tea.NewView(strings.Join(append(lines, render.Cut(foot, m.width)), "\n"))
	v.AltScreen = true
	return v
}

// tables renders the totals, jobs and nodes in at most height lines. The nodes get at least half of them, if they
// need that many. If both tables do not fit, the jobs stay, because the totals describe the nodes.
func (m *model) tables(height int) []string {
	entries := m.entries()
	jobs := table{columns: jobColumns, entries: entries[min(m.skip, len(entries)):], width: m.width, color: m.color}
	nodes := table{columns: nodeColumns, entries: m.nodeEntries(), width: m.width, color: m.color}
	if len(jobs.entries) == 0 {
		jobs.empty = "no running jobs; press a to show ended jobs"
	}
	lines := []string{m.totals(), ""}
	room := height - len(lines) - 1
	if room < 2*minTableLines && len(jobs.entries) > 0 {
		return append([]string{m.totals()}, jobs.lines(height-1)...)
	}
	forNodes := min(nodes.height(), max(room/2, room-jobs.height()))
	return slices.Concat(lines, jobs.lines(room-forNodes), []string{""}, nodes.lines(forNodes))
}

// totals returns the first line.
func (m *model) totals() string {
	s := m.shown
	var slots, busy, queued, up int
	for _, p := range s.Nodes {
		if !render.Offline(p) && p.State != api.Older {
			up++
			slots += p.Slots
			busy += s.busySlots(p)
			queued += p.Queued
		}
	}
	queued += s.Backlog
	for _, st := range s.Jobs {
		queued += overview.UnassignedTasks(st)
	}
	load := fmt.Sprintf("%s up, %d of %s busy, %d queued; ", quantity.Count(up, "node"), busy, quantity.Count(slots, "slot"), queued)
	in, out := quantity.FormatBytes(int64(s.ReceivedRate)), quantity.FormatBytes(int64(s.SentRate))
	if line := load + fmt.Sprintf("this node receives %s/s and sends %s/s", in, out); len(line) <= m.width {
		return line
	}
	return render.Cut(load+fmt.Sprintf("in %s/s, out %s/s", in, out), m.width)
}

// nodes returns the nodes that match the filter, sorted.
func (m *model) nodes() []api.Peer {
	out := slices.DeleteFunc(slices.Clone(m.shown.Nodes), func(p api.Peer) bool {
		return !matches(m.filter, p.Name, p.ID.String(), string(p.State), strings.Join(p.Labels, " "))
	})
	slices.SortStableFunc(out, func(p, q api.Peer) int {
		if render.Offline(p) != render.Offline(q) { // online nodes come first
			if render.Offline(p) {
				return 1
			}
			return -1
		}
		c := sortOrders[m.order].by(p, q)
		if m.reverse {
			c = -c
		}
		return c
	})
	return out
}

func matches(filter string, texts ...string) bool {
	return strings.Contains(strings.ToLower(strings.Join(texts, "\n")), strings.ToLower(filter))
}

func jobMatches(filter string, j api.JobStatus) bool {
	return matches(filter, j.Job.String(), j.Name, string(j.State), render.Summarize(j).ShortState)
}
