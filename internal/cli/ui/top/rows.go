package top

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/core/job/overview"
	"github.com/meshnode/meshnode/protocol"
)

var (
	jobColumns = []render.Column{
		{Title: "JOB", Dispensable: 4},
		{Title: "NAME"},
		{Title: "STATE"},
		{Title: "TASKS"},
		{Title: "", Dispensable: 2},
		{Title: "RUNNING", Dispensable: 3},
		{Title: "WORKERS", Dispensable: 7},
		{Title: "ELAPSED"},
		{Title: "OWNER", Dispensable: 5},
		{Title: "WHERE", Dispensable: 1},
		{Title: "LONGEST TASK", Dispensable: 6},
	}
	nodeColumns = []render.Column{
		{Title: "NODE"},
		{Title: "STATE"},
		{Title: "BUSY"},
		{Title: "QUEUED", Dispensable: 2},
		{Title: "CPU"},
		{Title: "MEMORY", Dispensable: 1},
		{Title: "GPUS"},
		{Title: "FREE DISK", Dispensable: 3},
		{Title: "LATENCY", Dispensable: 4},
	}
)

// entries returns the pools and jobs that match the filter: those that run, those that wait, and those that have ended.
func (m *model) entries() []entry {
	s := m.shown
	if s == nil {
		return nil
	}
	d := describer{names: render.NamesOf(s.Nodes), now: s.At, failures: s.Failures, scripts: s.Scripts}
	viewer := overview.Viewer{Program: m.program}
	if self := slices.IndexFunc(s.Nodes, func(p api.Peer) bool { return p.Self }); self >= 0 {
		viewer.Owner = s.Nodes[self].Owner()
	}
	d.forwards = viewer.Forwards(s.Jobs, s.Ports)
	var running, waiting, ended []entry
	for _, p := range slices.Concat(s.Pools, s.FailedPools) {
		switch {
		case !matches(m.filter, "pool", p.Name):
		case p.Ended.IsZero():
			running = append(running, d.pool(p))
		default:
			ended = append(ended, d.pool(p))
		}
	}
	for _, j := range s.Jobs {
		switch {
		case !m.ended && !current(j, s.At):
		case !jobMatches(m.filter, j):
		case j.State.Ended():
			ended = append(ended, d.job(j))
		case j.Running == 0 && (j.Waiting != "" || j.State == protocol.StatePending):
			waiting = append(waiting, d.job(j))
		default:
			running = append(running, d.job(j))
		}
	}
	return slices.Concat(running, waiting, ended)
}

// describer turns the jobs and pools of a snapshot into entries.
type describer struct {
	names    render.Names
	now      time.Time
	failures map[string][]api.CommandFailure
	forwards map[string][]overview.Forward
	scripts  map[string]overview.Script
}

func (d describer) job(j api.JobStatus) entry {
	elapsed := "-"
	if j.Started != nil {
		elapsed = age(*j.Started, *cmp.Or(j.Finished, &d.now))
	}
	id := j.Job.String()
	id = "..." + id[max(0, len(id)-8):]
	s := render.Summarize(j)
	progress := ""
	if s.HasBar && !overview.IsOneScript(j) {
		progress = bar(s.Done, s.Total)
	}
	return entry{
		cells: []string{
			id, cmp.Or(j.Name, id), s.ShortState, s.Fraction, progress, fmt.Sprint(j.Running), fmt.Sprint(workers(j)), elapsed,
			d.names.Owner(j.Owner()), render.JobWhere(j, d.names), render.JobRunTime(j),
		},
		notes:  d.notes(j, s),
		failed: s.Troubled,
		ended:  j.State.Ended(),
	}
}

// workers counts the nodes that run a job's tasks or have completed some.
func workers(j api.JobStatus) int {
	count := len(j.Workers)
	for _, node := range j.Nodes {
		if _, counted := j.Workers[node]; !counted {
			count++
		}
	}
	return count
}

func (d describer) pool(p api.Pool) entry {
	state, calls, progress := "idle", fmt.Sprintf("%d done", p.Done), ""
	if p.Pending > 0 {
		state = fmt.Sprintf("%d pending", p.Pending)
	}
	if p.Total > 0 {
		calls, progress = fmt.Sprintf("%d/%d", p.Done, p.Total), bar(int(p.Done), int(p.Total))
	}
	e := entry{failed: p.Failed > 0, ended: !p.Ended.IsZero()}
	until := d.now
	if e.ended { // its last counts may be a second old
		state, calls, progress = fmt.Sprintf("%d failed", p.Failed), "-", ""
		until = p.Ended
	}
	owner := d.names.Short(p.Node)
	e.cells = []string{
		"pool", p.Name, state, calls, progress, fmt.Sprint(min(int64(p.Workers), p.Pending)), fmt.Sprint(p.Workers),
		age(p.Started, until), owner, "from " + owner, "-",
	}
	if e.failed {
		reason := cmp.Or(p.Error, "run top on "+owner+" to see why")
		e.notes = []note{{text: quantity.Count(int(p.Failed), "call") + " failed: " + reason, failed: true}}
	}
	return e
}

// age formats the time between two moments. It leaves out the seconds after an hour.
func age(from, to time.Time) string {
	d := max(0, to.Sub(from)).Round(time.Second)
	if d < time.Hour {
		return d.String()
	}
	return strings.TrimSuffix(d.Truncate(time.Minute).String(), "0s")
}

// bar draws a fraction as a bar of ten characters.
func bar(part, whole int) string {
	const letters = 10
	if whole <= 0 {
		return strings.Repeat(".", letters)
	}
	full := min(letters, part*letters/whole)
	return strings.Repeat("#", full) + strings.Repeat(".", letters-full)
}

// nodeEntries returns the rows of the table of nodes.
func (m *model) nodeEntries() (entries []entry) {
	usage := map[peer.ID]api.Usage{}
	for _, u := range m.shown.Usage {
		usage[u.Node] = u
	}
	for _, p := range m.nodes() {
		state := render.PeerState(p)
		if p.Sandbox && p.Live() {
			state += ", sandbox"
		}
		name := render.PeerName(p)
		if p.Person != "" {
			name += " (" + p.Person + ")"
		}
		cells := []string{name, state, "-", "-", "-", "-", "-", "-", "-"}
		if !render.Offline(p) && p.State != api.Older {
			cpu, memory := "-", "-"
			if u, known := usage[p.ID]; known {
				cpu, memory = fmt.Sprintf("%.0f%%", 100*u.CPU), quantity.FormatBytes(u.MemoryUsed)+"/"+quantity.FormatBytes(u.Memory)
			}
			copy(cells[2:], []string{
				fmt.Sprintf("%d/%d", m.shown.busySlots(p), p.Slots), fmt.Sprint(p.Queued), cpu, memory,
				render.GPUs(p), render.FreeDisk(p), render.Latency(p),
			})
		}
		entries = append(entries, entry{cells: cells})
	}
	return entries
}
