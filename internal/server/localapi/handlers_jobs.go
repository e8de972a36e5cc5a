package localapi

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

func (s *Server) submit(w http.ResponseWriter, r *http.Request) {
	withSpec(w, r, func(ctx context.Context, spec node.JobSpec, report node.Progress) (any, error) {
		spec.Attached = r.URL.Query().Get("attached") == "true"
		job, err := s.node.Submit(ctx, spec, report)
		return submitReply{job}, err
	})
}

func (s *Server) plan(w http.ResponseWriter, r *http.Request) {
	withSpec(w, r, func(ctx context.Context, spec node.JobSpec, report node.Progress) (any, error) {
		return s.node.Plan(ctx, spec, report)
	})
}

// withSpec serves a request whose body is a job specification, and streams the progress of storing
// its inputs.
func withSpec(w http.ResponseWriter, r *http.Request, call func(ctx context.Context, spec node.JobSpec, report node.Progress) (any, error)) {
	var spec node.JobSpec
	err := decodeBody(w, r, &spec)
	if err == nil {
		err = checkSpec(spec)
	}
	if err != nil {
		fail(w, r, err)
		return
	}
	stream(w, r, func(ctx context.Context, report func(progress)) (any, error) {
		return call(ctx, spec, encodeProgress(report))
	})
}

// checkSpec rejects relative local paths. The node validates everything else.
func checkSpec(spec node.JobSpec) error {
	paths := append([]string{}, spec.Files...)
	content := slices.Clone(spec.Content)
	if spec.Record != "" {
		content = append(content, spec.Record)
	}
	for _, inputs := range append(spec.AllInputs(), &content) {
		for _, in := range *inputs {
			if _, err := protocol.ParseCID(in); err != nil && !strings.HasPrefix(in, node.TreePrefix) {
				paths = append(paths, in)
			}
		}
	}
	for _, p := range spec.Programs() {
		if p.Path != "" {
			paths = append(paths, p.Path)
		}
	}
	for _, path := range paths {
		if err := absolute(path); err != nil {
			return err
		}
	}
	return nil
}

// limitOf returns the limit in a request's query, or 0.
func limitOf(r *http.Request) (int, error) {
	limit, err := strconv.Atoi(cmp.Or(r.URL.Query().Get("limit"), "0"))
	if err != nil {
		return 0, fmt.Errorf("%w: the limit must be a number", node.ErrInput)
	}
	return limit, nil
}

func (s *Server) jobList(w http.ResponseWriter, r *http.Request) {
	var list node.JobList
	limit, err := limitOf(r)
	if err == nil {
		list, err = s.node.ListJobs(r.Context(), limit)
	}
	reply(w, r, list, err)
}

func (s *Server) jobs(w http.ResponseWriter, r *http.Request) {
	limit, err := limitOf(r)
	if err != nil {
		reply(w, r, struct{}{}, err)
		return
	}
	jobs, err := s.node.RecentJobs(r.Context(), limit)
	if jobs == nil {
		jobs = []node.JobStatus{} // an empty list, not null
	}
	reply(w, r, jobs, err)
}

func (s *Server) jobStatus(w http.ResponseWriter, r *http.Request, job protocol.CID) {
	st, err := s.node.JobStatus(r.Context(), job)
	reply(w, r, st, err)
}

func (s *Server) wait(w http.ResponseWriter, r *http.Request, job protocol.CID) {
	stream(w, r, func(ctx context.Context, report func(node.JobStatus)) (any, error) {
		return s.node.Wait(ctx, job, report)
	})
}

func (s *Server) result(w http.ResponseWriter, r *http.Request, job protocol.CID) {
	raw(w, r, func(ctx context.Context, out io.Writer) (bool, error) {
		return s.node.Result(ctx, job, out)
	})
}

// record serves the file that the job's specification named as its record.
func (s *Server) record(w http.ResponseWriter, r *http.Request, job protocol.CID) {
	raw(w, r, func(ctx context.Context, out io.Writer) (bool, error) {
		if _, err := s.node.JobStatus(ctx, job); err != nil {
			return false, err
		}
		doc, err := s.node.Blocks(ctx, job).Get(ctx, job)
		if err != nil {
			return false, fmt.Errorf("reading the manifest of job %s: %w", job, err)
		}
		m, err := protocol.OpenManifest(doc)
		if err != nil {
			return false, err
		}
		if !m.Record.Defined() {
			return false, fmt.Errorf("%w: job %s has no record", node.ErrInput, job)
		}
		return false, s.node.Cat(ctx, m.Record, out)
	})
}

func (s *Server) parts(w http.ResponseWriter, r *http.Request, job protocol.CID) {
	parts, err := s.node.Parts(r.Context(), job)
	reply(w, r, parts, err)
}

func (s *Server) resultParts(w http.ResponseWriter, r *http.Request, job protocol.CID) {
	path, err := decodePath(w, r)
	if err != nil {
		fail(w, r, err)
		return
	}
	provisional, err := s.node.ResultParts(r.Context(), job, path)
	reply(w, r, partsReply{provisional}, err)
}

// logs streams all log entries, at the pace of the client.
func (s *Server) logs(w http.ResponseWriter, r *http.Request, job protocol.CID) {
	lines := newLineWriter(w, r)
	err := s.node.Logs(r.Context(), job, func(e node.LogEntry) error {
		return lines.report(e)
	})
	if err != nil && !lines.began {
		fail(w, r, err)
		return
	}
	_ = lines.end(nil, stopCause(r, err))
}

func (s *Server) counters(w http.ResponseWriter, r *http.Request, job protocol.CID) {
	all, err := s.node.Counters(r.Context(), job)
	if all == nil {
		all = []node.Counter{} // an empty list, not null
	}
	reply(w, r, all, err)
}

// done streams each task of a stage as it completes, at the pace of the client.
func (s *Server) done(w http.ResponseWriter, r *http.Request, job protocol.CID) {
	streamAll(w, r, func(each func(node.TaskDone) error) (node.JobStatus, error) {
		if r.URL.Query().Get("fetch") == "false" {
			return s.node.Watch(r.Context(), job, r.URL.Query().Get("stage"), each)
		}
		return s.node.Follow(r.Context(), job, r.URL.Query().Get("stage"), each)
	})
}

// followLogs streams the tasks' standard error as it is written.
func (s *Server) followLogs(w http.ResponseWriter, r *http.Request, job protocol.CID) {
	streamAll(w, r, func(each func(node.LogPart) error) (node.JobStatus, error) {
		return s.node.FollowLogs(r.Context(), job, each)
	})
}

// streamAll streams every item that follow produces, and then the job's status.
func streamAll[T any](w http.ResponseWriter, r *http.Request, follow func(each func(T) error) (node.JobStatus, error)) {
	lines := newLineWriter(w, r)
	st, err := follow(func(one T) error { return lines.report(one) })
	if err != nil && !lines.began {
		fail(w, r, err)
		return
	}
	_ = lines.end(st, stopCause(r, err))
}

// history explains a job, or the task named in the query.
func (s *Server) history(w http.ResponseWriter, r *http.Request, job protocol.CID) {
	var task *protocol.Key
	if text := r.URL.Query().Get("task"); text != "" {
		k, err := s.node.FindTask(r.Context(), job, text)
		if err != nil {
			fail(w, r, err)
			return
		}
		task = &k
	}
	e, err := s.node.Explain(r.Context(), job, task)
	reply(w, r, e, err)
}

func (s *Server) cancel(w http.ResponseWriter, r *http.Request, job protocol.CID) {
	reply(w, r, struct{}{}, s.node.Cancel(r.Context(), job))
}

func (s *Server) detach(w http.ResponseWriter, r *http.Request, job protocol.CID) {
	reply(w, r, struct{}{}, s.node.Detach(r.Context(), job))
}

func (s *Server) stopJob(w http.ResponseWriter, r *http.Request, job protocol.CID) {
	reply(w, r, struct{}{}, s.node.Stop(r.Context(), job))
}

func (s *Server) removeJob(w http.ResponseWriter, r *http.Request, job protocol.CID) {
	removed, err := s.node.RemoveJob(r.Context(), job)
	reply(w, r, removed, err)
}
