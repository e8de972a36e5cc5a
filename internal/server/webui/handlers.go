package webui

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"strconv"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/core/job/jobquery"
	"github.com/meshnode/meshnode/internal/core/job/overview"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// maxJobs limits the job list to the newest jobs, and older ones that have not ended.
	maxJobs = 200
	// maxLogs and maxLogBytes limit the logs in one response.
	maxLogs     = 500
	maxLogBytes = 1 << 20
	// maxLog limits each log to its last bytes.
	maxLog = 16 << 10
	// unresponsiveAfter is when the page reports that the node is not responding. The node answers
	// these requests from memory, and they time out much later.
	unresponsiveAfter = 2 * time.Second
	// maxCode limits the size of a one-time code.
	maxCode = 1 << 10
)

// enter exchanges the code of a one-time link for the token.
func (s *server) enter(w http.ResponseWriter, r *http.Request) {
	code, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxCode))
	token, ok := s.pass.exchange(string(code))
	if err != nil || !ok {
		writeError(w, http.StatusUnauthorized, "this link was already used; open the one that meshnode ui printed")
		return
	}
	writeJSON(w, map[string]string{"token": token})
}

// meshView is the response of /api/mesh.
type meshView struct {
	Status   api.Status        `json:"status"`
	Peers    []api.Peer        `json:"peers"`
	Findings []api.Finding     `json:"findings"` // null until known
	Jobs     []api.JobStatus   `json:"jobs"`     // null until known
	More     int               `json:"more"`     // number of older jobs omitted
	Partial  bool              `json:"partial"`  // jobs may be missing, because nodes are
	Left     map[string]string `json:"left"`     // estimated time remaining, by job
	Moves    []Move            `json:"moves"`    // recent task transfers between nodes
	Silent   string            `json:"silent"`   // why the node is not responding, or ""
	Able     bool              `json:"able"`     // the page is not read-only
	At       int64             `json:"at"`

	api.Activity
	Failures map[string][]api.CommandFailure `json:"failures"` // by job, as are the following
	Forwards map[string][]overview.Forward   `json:"forwards"`
	Attempts map[string][]api.Attempt        `json:"attempts"`
	Scripts  map[string]*scriptView          `json:"scripts"`
	Words    map[string]string               `json:"words"`
}

func (s *server) mesh(r *http.Request) (any, error) {
	ctx := r.Context()
	v := meshView{Left: map[string]string{}, Attempts: map[string][]api.Attempt{}, At: time.Now().UnixMilli()}
	_, v.Able = s.node.(Doer)
	var err error
	var known bool
	if v.Status, known, err = s.status.latest(ctx, s.querier); err == nil {
		v.Peers, known, err = s.peers.latest(ctx, s.querier)
	}
	switch {
	case err != nil:
		v.Silent = err.Error()
	case !known:
		v.Silent = "The node has not responded yet."
	default:
		if late := max(s.status.pendingFor(), s.peers.pendingFor()); late >= unresponsiveAfter {
			v.Silent = fmt.Sprintf("The node has not responded for %d s. This page may be out of date.", late/time.Second)
		}
		v.Findings, _, _ = s.checkup.latest(ctx, s.querier) // null means unknown
		list, _, _ := s.jobs.latest(ctx, s.querier)
		v.Jobs = list.Jobs
		v.Partial = !list.MissingBefore.IsZero()
		v.More = list.Older
		s.addActivity(ctx, &v)
	}
	s.addRunningJobs(ctx, &v)
	v.Scripts = s.scripts(ctx, v.Jobs)
	v.Words = stateWords(v.Jobs)
	v.Jobs = displayedJobs(v.Jobs)
	v.Findings = displayedFindings(v.Findings)
	return v, nil
}

// addRunningJobs refreshes the records of a few running jobs, and adds their time estimates, their ranks and
// recent task transfers to v. It skips the jobs that wait, and the kinds that are not followed.
func (s *server) addRunningJobs(ctx context.Context, v *meshView) {
	now, cancel := context.WithCancel(ctx)
	cancel() // use cached values without waiting
	followed, all := 0, map[edge]int{}
	defer func() { v.Moves = sortedMoves(all) }()
	for _, j := range v.Jobs {
		isActive := j.State == protocol.StateRunning && !overview.WaitsAsPlanned(j.Cause, j.Waiting)
		if !isActive || !overview.StyleOf(j.Kind()).Followed {
			continue
		}
		if followed++; followed > maxRecorded {
			break
		}
		a, known, _ := s.records.of(j.Job).latest(now, s.querier)
		if !known {
			continue
		}
		countMoves(all, a.Events, time.Now().Add(-moveWindow))
		v.Attempts[j.Job.String()] = a.Job.Attempts
		if a.left != "" {
			v.Left[j.Job.String()] = a.left
		}
	}
}

func (s *server) job(r *http.Request, id protocol.CID) (any, error) {
	since, _ := strconv.Atoi(r.URL.Query().Get("since")) // a missing value means all runs
	rec := s.records.of(id)
	a, known, err := rec.latest(r.Context(), s.querier)
	if !known {
		return struct{}{}, err // without an error, the browser polls again
	}
	v := rec.view(a, since)
	v.Script = s.scripts(r.Context(), []api.JobStatus{v.Job})[id.String()]
	v.Word = jobquery.Word(&v.Job)
	v.Job = displayed(v.Job)
	v.Stages = displayedStages(v.Stages)
	v.Failures = rec.failedCommands(r.Context(), s.querier, v.Job)
	if usage, known, _ := rec.usage.latest(r.Context(), s.querier); known {
		v.Usage = &usage
	}
	return v, nil
}

func (s *server) task(r *http.Request, id protocol.CID) (any, error) {
	return s.node.Explain(r.Context(), id, r.URL.Query().Get("name"))
}

// logsView holds the first logs of a job.
type logsView struct {
	Logs []api.LogEntry `json:"logs"`
	More bool           `json:"more"` // more logs exist
}

// errEnough stops the iteration over logs.
var errEnough = errors.New("enough")

// logs returns the non-empty logs of all runs, or the logs of failed runs only.
func (s *server) logs(r *http.Request, id protocol.CID) (any, error) {
	v, size := logsView{Logs: []api.LogEntry{}}, 0
	failed := r.URL.Query().Get("failed") != ""
	err := s.node.Logs(r.Context(), id, func(e api.LogEntry) error {
		wanted := !failed || e.CommandsFailed != 0 && !e.Discarded
		shown := e.Failed != "" || wanted && e.Log != ""
		if !shown {
			return nil
		}
		if len(v.Logs) == maxLogs || size > maxLogBytes {
			v.More = true
			return errEnough
		}
		e.Log = termtext.Plain(e.Log[max(0, len(e.Log)-maxLog):])
		size += len(e.Log) + len(e.Failed)
		v.Logs = append(v.Logs, e)
		return nil
	})
	if errors.Is(err, errEnough) {
		err = nil
	}
	return v, err
}

func writeJSON(w http.ResponseWriter, v any) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(v) // fails only if the browser disconnected
}

// fail responds with the error of a request. Any error that is not the browser's comes from the node.
func fail(w http.ResponseWriter, err error) {
	status := http.StatusBadGateway
	switch {
	case errors.Is(err, errBadRequest) || errors.Is(err, api.ErrInput):
		status = http.StatusBadRequest
	case errors.Is(err, fs.ErrNotExist) || errors.Is(err, api.ErrUnknownJob) || errors.Is(err, api.ErrUnknownTask):
		status = http.StatusNotFound
	case errors.Is(err, api.ErrNotFinished):
		status = http.StatusConflict
	}
	writeError(w, status, err.Error())
}

func writeError(w http.ResponseWriter, status int, text string) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(map[string]string{"error": text})
}
