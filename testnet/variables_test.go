package testnet_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

// variablesMesh is a mesh in which node 0 submits. Its function prints the variable RATE once the gate is open, and runs
// on the nodes with the label "worker".
type variablesMesh struct {
	*testnet.Net
	t    *testing.T
	gate chan struct{}
}

func withVariablesMesh(t *testing.T, cfg testnet.Config, workers []int, f func(t *testing.T, m *variablesMesh)) {
	t.Parallel()
	m := &variablesMesh{}
	cfg.Funcs = map[string]node.Func{"rate": func(ctx context.Context, _ io.Reader, out, _ io.Writer) error {
		select {
		case <-m.gate:
		case <-ctx.Done():
			return ctx.Err()
		}
		_, err := fmt.Fprintln(out, node.Getenv(ctx, "RATE"))
		return err
	}}
	cfg.Labels = map[int][]string{}
	for _, i := range workers {
		cfg.Labels[i] = []string{"worker"}
	}
	simulate(t, cfg, func(t *testing.T, net *testnet.Net) {
		m.Net, m.t, m.gate = net, t, make(chan struct{})
		f(t, m)
	})
}

// submit submits a job that has RATE and a credential as variables, and the named secrets.
func (m *variablesMesh) submit(name string, secrets ...string) protocol.CID {
	m.t.Helper()
	for _, secret := range secrets {
		if err := m.Node(0).Secrets().Set(secret, "made-up-654321"); err != nil {
			m.t.Fatal(err)
		}
	}
	path, _, _ := numbers(m.t, 1)
	spec := node.JobSpec{Name: name, Map: function("rate"), Inputs: []string{path}, Secrets: secrets}
	spec.Env = []string{"API_TOKEN=made-up-123456", "RATE=0.5"}
	spec.Require.Labels = []string{"worker"}
	spec.Policy.WaitForNode = true
	job, err := m.Node(0).Submit(m.t.Context(), spec, nil)
	if err != nil {
		m.t.Fatal(err)
	}
	return job
}

func (m *variablesMesh) start(i int, disk testnet.Disk) {
	m.t.Helper()
	if err := m.Restart(m.t.Context(), i, disk); err != nil {
		m.t.Fatal(err)
	}
}

// overlap lets the running nodes meet, and some virtual time pass.
func (m *variablesMesh) overlap() {
	m.t.Helper()
	if err := m.Converge(m.t.Context()); err != nil {
		m.t.Fatal(err)
	}
	time.Sleep(10 * time.Second)
}

// drain retires a node at once, and returns the jobs that this blocks.
func (m *variablesMesh) drain(i int) *node.BlockedJobs {
	m.t.Helper()
	st, err := m.Node(i).Drain(m.t.Context(), node.DrainOptions{Now: true, Stay: true}, nil)
	if err != nil {
		m.t.Fatal(err)
	}
	m.Kill(i)
	return st.Blocked
}

func (m *variablesMesh) awaitReason(at int, job protocol.CID, reason string) {
	m.t.Helper()
	for deadline := time.Now().Add(2 * protocol.Grace); ; time.Sleep(time.Second) { // a node that has just started holds its jobs
		st, err := m.Node(at).JobStatus(m.t.Context(), job)
		if strings.Contains(st.Waiting, reason) {
			return
		}
		if time.Now().After(deadline) {
			m.t.Fatalf("the job is %s, and waits because %q (%v); want %q", st.State, st.Waiting, err, reason)
		}
	}
}

func (m *variablesMesh) wantRate(at int, job protocol.CID) {
	m.t.Helper()
	close(m.gate)
	ctx, cancel := context.WithTimeout(m.t.Context(), 2*time.Minute)
	defer cancel()
	if got, _ := finish(m.t, ctx, m.Node(at), job); got != "0.5\n" {
		m.t.Errorf("the job printed %q", got)
	}
}

// TestVariablesOutliveEveryServer replaces the server twice while the submitter is offline. The first one is lost, and
// the second one restarts and is drained.
func TestVariablesOutliveEveryServer(t *testing.T) {
	cfg := testnet.Config{Nodes: 4, Absent: map[int]bool{2: true, 3: true}}
	withVariablesMesh(t, cfg, []int{1, 2, 3}, func(t *testing.T, m *variablesMesh) {
		job := m.submit("ordinary")
		withToken := m.submit("with a secret", "LOGIN")
		m.Kill(0)

		m.start(2, testnet.LoseDisk)
		m.overlap()
		time.Sleep(time.Minute) // for the copies of the inputs
		m.Kill(1)
		m.start(2, testnet.KeepDisk)

		m.start(3, testnet.LoseDisk)
		if blocked := m.drain(2); blocked != nil {
			t.Errorf("the drain blocks %+v", blocked)
		}
		m.start(3, testnet.KeepDisk)
		m.wantRate(3, job)
		m.awaitReason(3, withToken, "not encrypted to it")
	})
}

// TestDrainFailsIfItMayMissAKey drains the only worker while the offline nodes may be all coordinators of a job.
func TestDrainFailsIfItMayMissAKey(t *testing.T) {
	withVariablesMesh(t, testnet.Config{Nodes: 5}, []int{3}, func(t *testing.T, m *variablesMesh) {
		job := m.submit("ordinary")
		m.overlap()
		for i := range 3 {
			m.Kill(i)
		}
		m.overlap()

		st, err := m.Node(3).Drain(t.Context(), node.DrainOptions{Now: true}, nil)
		if !errors.Is(err, node.ErrNotDrained) || st.Left || !strings.Contains(err.Error(), "the only key") {
			t.Fatalf("with three of five nodes offline, the drain has %+v, %v", st, err)
		}

		for i := range 3 {
			m.start(i, testnet.KeepDisk)
		}
		m.overlap()
		if blocked := m.drain(3); blocked == nil || blocked.Jobs[0].Job != job {
			t.Errorf("with all nodes online, the drain blocks %+v", blocked)
		}
	})
}

// TestMemoIsKeyedBySealedVariables also has a name that only nodes of protocol.LevelSealing take in an envelope.
func TestMemoIsKeyedBySealedVariables(t *testing.T) {
	withVariablesMesh(t, testnet.Config{Nodes: 2}, nil, func(t *testing.T, m *variablesMesh) {
		path, _, _ := numbers(t, 1)
		run := func(rate string) {
			t.Helper()
			spec := node.JobSpec{Map: function("rate"), Inputs: []string{path}, Mode: protocol.Strict, Env: []string{"a.b=c", "RATE=" + rate}}
			spec.Policy.Memo = true
			job, err := m.Node(0).Submit(t.Context(), spec, nil)
			if err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			if got, _ := finish(t, ctx, m.Node(0), job); got != rate+"\n" {
				t.Errorf("the job with the rate %s printed %q", rate, got)
			}
			time.Sleep(10 * time.Second) // for the memo to be written
		}

		m.gate = make(chan struct{}, 2)
		m.gate <- struct{}{}
		run("0.5")
		run("0.5") // the gate would stop a second run of the function
		close(m.gate)
		run("0.25")
	})
}
