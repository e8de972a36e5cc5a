package pipeline

import (
	"context"
	"errors"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/compat/parallel/bundle"
	"github.com/meshnode/meshnode/internal/compat/slurm"
	"github.com/meshnode/meshnode/internal/core/data/bundlefile"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/frontend/envplan"
	"github.com/meshnode/meshnode/internal/frontend/sent"
	"github.com/meshnode/meshnode/protocol"
)

// fakeMesh implements all that the steps need. It has one member, and a job for every name but "unknown".
type fakeMesh struct {
	events    []string // the calls that store or release something, and the types of the notices
	submitted api.JobSpec
	retried   api.RetrySpec
}

func (m *fakeMesh) steps() *Steps {
	return &Steps{
		Node: m, Names: m, Store: m, Environments: m, Image: fakeImage{m},
		Notify: func(n Notice) { m.record(reflect.TypeOf(n).Name()) },
		Watch:  func(Transfer) (api.Progress, func()) { return nil, func() {} },
	}
}

func (m *fakeMesh) record(event string) { m.events = append(m.events, event) }

func jobNamed(name string) protocol.CID { return protocol.NewCID(protocol.CodecRaw, []byte(name)) }

func (*fakeMesh) AllPeers(context.Context) ([]api.Peer, []string, error) {
	return []api.Peer{{Name: "a"}}, nil, nil
}

func (*fakeMesh) Candidates(context.Context, api.CandidateQuery) (api.Candidates, error) {
	return api.Candidates{Members: []api.PeerCandidate{{Peer: api.Peer{Name: "a"}, Obstacle: protocol.ObstacleUnknown}}}, nil
}

func (*fakeMesh) CheckRunnable(_ context.Context, spec api.JobSpec) error {
	if spec.Require.MilliGPUs > 0 {
		return api.ErrNoCapableNode
	}
	return nil
}

func (*fakeMesh) Status(context.Context) (api.Status, error) { return api.Status{}, nil }

func (*fakeMesh) FindJobs(context.Context, api.JobQuery) (api.JobList, error) {
	return api.JobList{}, nil
}

func (*fakeMesh) JobStatus(_ context.Context, job protocol.CID) (api.JobStatus, error) {
	st := api.JobStatus{Job: job, Commands: true}
	if job == jobNamed("nightly") {
		st.Schedule.Cron = "@daily"
	}
	if job == jobNamed("failed") {
		st.State = protocol.StateFailed
	}
	return st, nil
}

func (*fakeMesh) FindTask(context.Context, api.TaskRef, func(api.JobStatus)) (api.RunningTask, error) {
	return api.RunningTask{}, api.ErrUnknownJob
}

func (m *fakeMesh) Submit(_ context.Context, spec api.JobSpec, _ api.Progress) (protocol.CID, error) {
	m.record("submit")
	m.submitted = spec
	return jobNamed(spec.Name), nil
}

func (m *fakeMesh) Retry(_ context.Context, _ protocol.CID, spec api.RetrySpec) (api.Retried, error) {
	m.retried = spec
	return api.Retried{}, nil
}

func (*fakeMesh) Nodes(_ context.Context, names []string) ([]string, error) { return names, nil }

func (*fakeMesh) Job(_ context.Context, name string, _ api.JobUse) (protocol.CID, error) {
	if name == "unknown" {
		return "", api.ErrUnknownJob
	}
	return jobNamed(name), nil
}

func (*fakeMesh) Members(context.Context) (FindMember, error) {
	return func(string) (peer.ID, error) { return "", errors.New("no such member") }, nil
}

func (m *fakeMesh) NewBundle(context.Context, api.Progress) (bundlefile.Writer, error) {
	m.record("files")
	return bundlefile.NewSpool()
}

func (*fakeMesh) Block(context.Context, protocol.CID) ([]byte, error) { return nil, api.ErrNotFound }

func (*fakeMesh) NewFileSet(context.Context, api.Progress) bundle.Sharer { return nil }

func (m *fakeMesh) Prepare(_ context.Context, plan envplan.Plan) (_ Environment, err error) {
	m.record("environment")
	if plan.Source != "" {
		err = os.WriteFile("uv.lock", nil, 0o600)
	}
	return fakeEnvironment{m}, err
}

type fakeEnvironment struct{ mesh *fakeMesh }

func (fakeEnvironment) Places() []shellcmd.Place { return nil }
func (fakeEnvironment) Apply(*api.JobSpec) error { return nil }
func (e fakeEnvironment) Close()                 { e.mesh.record("-environment") }

type fakeImage struct{ mesh *fakeMesh }

func (fakeImage) CheckNodes(context.Context, protocol.Require) error { return nil }
func (i fakeImage) Close()                                           { i.mesh.record("-image") }

func (i fakeImage) Store(context.Context, protocol.Require) (*api.Image, error) {
	i.mesh.record("image")
	return &api.Image{}, nil
}

// writeScript changes to a new directory with job.sh and data.
func writeScript(t *testing.T, code string) {
	t.Helper()
	t.Chdir(t.TempDir())
	if err := errors.Join(os.WriteFile("job.sh", []byte("#!/bin/sh\n"+code+"\n"), 0o600), os.WriteFile("data", nil, 0o600)); err != nil {
		t.Fatal(err)
	}
}

// run takes options through all steps.
func (m *fakeMesh) run(ctx context.Context, o Options) error {
	steps := m.steps()
	checked, err := Check(o)
	if err != nil {
		return err
	}
	d, err := steps.Resolve(ctx, checked)
	if err != nil {
		return err
	}
	defer d.Close()
	plan, err := steps.Plan(ctx, d)
	if err != nil {
		return err
	}
	upload, err := steps.Upload(ctx, plan)
	if err != nil {
		return err
	}
	defer upload.Close()
	_, err = steps.Submit(ctx, upload)
	return err
}

func TestOrderOfSteps(t *testing.T) {
	words := []string{"job.sh"}
	withGPU := api.JobSpec{Require: protocol.Require{MilliGPUs: protocol.WholeGPU}}
	onB := api.JobSpec{Require: protocol.Require{Nodes: []string{"a", "b"}}}
	for _, c := range []struct {
		options         Options
		script          string
		events, refusal string
	}{
		{Options{Words: words}, "", "environment files submit -environment", ""},
		{Options{Image: "debian"}, "", "environment files image submit -image -environment", ""},
		{Options{Words: words, Spec: onB}, "", "UnknownNode environment files submit -environment", ""},
		{Options{Words: words, Strict: true}, "wc data", "environment files submit -environment", ""},
		{Options{Words: words, Strict: true}, "wc " + t.TempDir(), "environment files -environment", "are not sent"},
		{Options{Words: words, Files: []string{"absent"}}, "", "", "--file absent"},
		{Options{Words: words, Files: []string{"uv.lock"}, PythonEnv: "."}, "", "environment files submit -environment", ""},
		{Options{Words: words, Files: []string{"absent"}, PythonEnv: "."}, "", "environment -environment", "--file absent"},
		{Options{Words: words, ProjectAll: true, Spec: withGPU}, "", "", "no live node"},
		{Options{Words: []string{"absent"}}, "", "", "no such script"},
		{Options{}, "", "", "must not be empty"},
	} {
		writeScript(t, c.script)
		m := new(fakeMesh)
		err := m.run(t.Context(), c.options)
		if (err == nil) != (c.refusal == "") || err != nil && !strings.Contains(err.Error(), c.refusal) {
			t.Errorf("%+v: got %v, want %q", c.options, err, c.refusal)
		}
		if got := strings.Join(m.events, " "); got != c.events {
			t.Errorf("%+v: the events are %q, want %q", c.options, got, c.events)
		}
	}
}

func TestDependencies(t *testing.T) {
	const directive = "#SBATCH -d afterok:directed"
	given := []slurm.Option{{Name: "dependency", Value: "afterok:given"}}
	a := []string{"a"}
	for _, c := range []struct {
		options       Options
		want, refusal string
	}{
		{Options{}, "directed", ""},
		{Options{After: a}, "a", ""},
		{Options{After: a, Sbatch: given}, "a given", ""},
		{Options{After: a, AfterAny: a}, "a", ""},
		{Options{After: a, AfterFailure: a}, "", "both succeed and fail"},
		{Options{AfterFailure: []string{"nightly"}}, "", "is a schedule"},
		{Options{AfterAny: []string{"unknown"}}, "", "--after-any: "},
	} {
		writeScript(t, directive)
		c.options.Words = []string{"job.sh"}
		m := new(fakeMesh)
		err := m.run(t.Context(), c.options)
		if (err == nil) != (c.refusal == "") || err != nil && !strings.Contains(err.Error(), c.refusal) {
			t.Errorf("%+v: got %v, want %q", c.options, err, c.refusal)
		}
		var want []protocol.CID
		for name := range strings.FieldsSeq(c.want) {
			want = append(want, jobNamed(name))
		}
		if !slices.Equal(m.submitted.After, want) || m.submitted.Conditions != nil {
			t.Errorf("%+v: it waits for %v with %v, want %s", c.options, m.submitted.After, m.submitted.Conditions, c.want)
		}
	}
}

func TestResolveLeavesItsInputUnchanged(t *testing.T) {
	writeScript(t, "#SBATCH -J theirs --array 1-2 -c 2")
	o := optionsOf("--image --file job.sh")
	checked, err := Check(o)
	if err != nil {
		t.Fatal(err)
	}
	d, err := new(fakeMesh).steps().Resolve(t.Context(), checked)
	if err != nil {
		t.Fatal(err)
	}
	d.Close()
	fresh, _ := Check(optionsOf("--image --file job.sh"))
	if d.Job.Spec.Name != "theirs" || !reflect.DeepEqual(checked, fresh) {
		t.Errorf("it resolves to %+v, and leaves %+v", d.Job, checked)
	}
}

// noFiles is a job without a file set.
type noFiles struct{ StoredFiles }

func (noFiles) Shared(context.Context) (sent.Shared, error) {
	return sent.Shared{Command: new(shellcmd.Command)}, nil
}

func TestRetry(t *testing.T) {
	writeScript(t, "")
	m := new(fakeMesh)
	steps := m.steps()
	plan, err := steps.PlanRetry(t.Context(), jobNamed("failed"), noFiles{}, RetryOptions{Script: "job.sh", Files: []string{"data"}, After: []string{"a"}})
	if err == nil {
		_, err = steps.SubmitRetry(t.Context(), plan)
	}
	want := api.RetrySpec{
		Script: &api.Replacement{Name: "job.sh", Path: "job.sh"}, Files: []api.Replacement{{Name: "data", Path: "data"}},
		After: []protocol.CID{jobNamed("a")},
	}
	if err != nil || !reflect.DeepEqual(m.retried, want) {
		t.Errorf("got %+v and %v, want %+v", m.retried, err, want)
	}
	for _, file := range []string{"absent", "https://example.invalid/data"} {
		if _, err := steps.PlanRetry(t.Context(), jobNamed("failed"), noFiles{}, RetryOptions{Files: []string{file}}); err == nil {
			t.Errorf("%s was accepted", file)
		}
	}
}
