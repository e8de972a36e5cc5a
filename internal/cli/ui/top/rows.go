package top

import (
	"cmp"
	"fmt"
	"time"

	"github.com/charmbracelet/x/ansi"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// maxFailuresShown bounds the failed commands that are listed under a job.
	maxFailuresShown = 3
	// maxNameWidth bounds a job's name, so that the columns after it stay on the screen.
	maxNameWidth = 32
)

// row is a line of a table.
type row struct {
	cells  []string // a single cell spans all columns
	failed bool     // shown in red
}

func cells(texts ...string) row { return row{cells: texts} }

// jobRows returns the table of pools and jobs, without the entries that are scrolled away.
func (m *model) jobRows() []row {
	s, names := m.shown, render.NamesOf(m.shown.Nodes)
	rows := []row{cells("JOB", "NAME", "STATE", "TASKS", "", "RUNNING", "WORKERS", "SINCE", "OWNER", "WHERE", "RUN TIME")}
	pools, jobs := m.pools(), m.jobs()
	for _, p := range pools[min(m.skip, len(pools)):] {
		rows = append(rows, poolRow(p, names, s.At))
	}
	for _, j := range jobs[min(max(0, m.skip-len(pools)), len(jobs)):] {
		rows = append(rows, jobRow(j, names, s.At))
		lacksWork := j.Running == 0 || j.Service != nil
		if j.Waiting != "" && lacksWork && j.Place <= 1 { // the others wait for that one
			rows = append(rows, cells("  waiting: "+names.Replace(j.Waiting)))
		}
		rows = append(rows, rankRows(j, names)...)
		failures := s.Failures[j.Job.String()]
		for _, f := range failures[:min(len(failures), maxFailuresShown)] {
			rows = append(rows, failureRow(f, names))
		}
	}
	return rows
}

func jobRow(j api.JobStatus, names render.Names, now time.Time) row {
	since := "-"
	if j.Started != nil {
		since = cmp.Or(j.Finished, &now).Sub(*j.Started).Round(time.Second).String()
	}
	id := j.Job.String()
	done, total, _ := render.JobProgress(j)
	r := cells("..."+id[max(0, len(id)-8):], shorten(render.OrDash(j.Name)), render.JobState(j), render.JobFraction(j),
		bar(done, total), fmt.Sprint(j.Running), fmt.Sprint(len(j.Workers)), since,
		shorten(names.Short(j.Submitter)), shorten(render.JobWhere(j, names)), render.JobRunTime(j))
	crashes := j.Service != nil && j.Service.CrashLoop
	r.failed = j.State == protocol.StateFailed || crashes
	return r
}

func poolRow(p api.Pool, names render.Names, now time.Time) row {
	state, calls, progress := "idle", fmt.Sprintf("%d done", p.Done), ""
	if p.Pending > 0 {
		state = fmt.Sprintf("running (%d pending)", p.Pending)
	}
	if p.Total > 0 {
		calls, progress = fmt.Sprintf("%d/%d", p.Done, p.Total), bar(int(p.Done), int(p.Total))
	}
	return cells("pool", shorten(p.Name+" from "+names.Short(p.Node)), state, calls, progress,
		fmt.Sprint(min(int64(p.Workers), p.Pending)), fmt.Sprint(p.Workers), max(0, now.Sub(p.Started)).Round(time.Second).String())
}

func failureRow(f api.CommandFailure, names render.Names) row {
	text := fmt.Sprintf("  failed: %s (%s on %s)", cmp.Or(f.Args, f.Command, "task "+f.Task), cmp.Or(f.Reason, "log lost"), names.Short(f.Worker))
	if f.Stderr != "" {
		text += ": " + f.Stderr
	}
	return row{cells: []string{text}, failed: true}
}

func shorten(name string) string { return ansi.Truncate(render.Printable(name), maxNameWidth, "...") }

// nodeRows returns the table of nodes.
func (m *model) nodeRows() []row {
	usage := map[peer.ID]api.Usage{}
	for _, u := range m.shown.Usage {
		usage[u.Node] = u
	}
	rows := []row{cells("NODE", "STATE", "BUSY", "QUEUED", "CPU", "MEMORY", "GPUS", "FREE DISK", "LATENCY")}
	for _, p := range m.nodes() {
		state := render.PeerState(p)
		if p.Sandbox && p.Live() {
			state += ", sandbox"
		}
		r := cells(render.PeerName(p), state, "-", "-", "-", "-", "-", "-", "-")
		if !render.Offline(p) && p.State != api.Older {
			cpu, memory := "-", "-"
			if u, known := usage[p.ID]; known {
				cpu, memory = fmt.Sprintf("%.0f%%", 100*u.CPU), quantity.FormatBytes(u.MemoryUsed)+"/"+quantity.FormatBytes(u.Memory)
			}
			copy(r.cells[2:], []string{
				fmt.Sprintf("%d/%d", p.Running, p.Slots), fmt.Sprint(p.Queued), cpu, memory, render.GPUs(p), render.FreeDisk(p), render.Latency(p),
			})
		}
		rows = append(rows, r)
	}
	return rows
}
