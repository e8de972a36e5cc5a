//go:build e2e

package testnet_test

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

// withGuests returns a mesh of some servers, followed by nodes that only submit.
func withGuests(servers, guests int) testnet.Config {
	cfg := testnet.Config{Nodes: servers + guests, Roles: map[int][]string{}}
	for i := range guests {
		cfg.Roles[servers+i] = []string{protocol.RoleSubmit}
	}
	return cfg
}

// assign gives some nodes to a person. The founder accepts the first, which accepts the others.
func assign(t *testing.T, net *testnet.Net, person string, nodes ...int) {
	t.Helper()
	acceptor := net.Node(0)
	for _, i := range nodes {
		_, err := net.Node(i).People().Join(t.Context(), person)
		noError(t, err)
		got, err := acceptor.People().Accept(t.Context(), net.Node(i).ID())
		if err != nil || got.Person != person {
			t.Fatalf("node %d: got %+v, %v", i, got, err)
		}
		acceptor = net.Node(nodes[0])
	}
	time.Sleep(time.Second)
}

func TestPeopleGetEqualShares(t *testing.T) {
	t.Parallel()
	for kind, newJob := range map[string]func(*testing.T, ...string) node.JobSpec{"scripts": scriptJob, "commands": commandsJob} {
		t.Run(kind, func(t *testing.T) {
			shell, cfg := &virtualShell{}, withGuests(2, 4)
			cfg.Slots = 4
			simulate(t, shell.install(cfg), func(t *testing.T, net *testnet.Net) {
				assign(t, net, "ada", 2, 3, 4)
				for i, person := range map[int]string{2: "ada", 3: "ada", 4: "ada", 5: "bob"} {
					commands := make([]string, 150)
					for k := range commands {
						commands[k] = shellCommand(person, 10*time.Second)
					}
					mustSubmit(t, t.Context(), net.Node(i), newJob(t, commands...))
				}

				time.Sleep(time.Minute)
				ada, bob := -len(shell.runs("ada")), -len(shell.runs("bob"))
				time.Sleep(3 * time.Minute)
				ada += len(shell.runs("ada"))
				bob += len(shell.runs("bob"))
				t.Logf("three machines have started %d tasks, and one %d", ada, bob)
				if share := float64(bob) / float64(ada+bob); !(math.Abs(share-0.5) <= 0.05) {
					t.Errorf("the person with one machine gets %.2f of the mesh", share)
				}
			})
		})
	}
}

// A request that was valid must stay so, or a new coordinator would start the job again.
func TestCancellationOutlastsTheTheftOfItsSigner(t *testing.T) {
	t.Parallel()
	const laptop, desktop, colleague = 2, 3, 4
	shell, cfg := &virtualShell{}, withGuests(2, 3)
	cfg.Absent = map[int]bool{1: true}
	simulate(t, shell.install(cfg), func(t *testing.T, net *testnet.Net) {
		assign(t, net, "ada", desktop, laptop)
		job := mustSubmit(t, t.Context(), net.Node(laptop), scriptJob(t, shellCommand("long", time.Hour)))
		shell.awaitRuns(t, "long", 1)
		if err := net.Node(colleague).Cancel(t.Context(), job); err == nil {
			t.Fatal("a colleague cancels the job")
		}
		noError(t, net.Node(desktop).Cancel(t.Context(), job))

		stolen := net.Node(desktop).ID()
		net.Kill(desktop)
		removed, err := net.Node(0).RemoveMember(t.Context(), stolen, node.RemoveOptions{Compromised: true})
		if err != nil || fmt.Sprint(removed.Accepted) != fmt.Sprintf("[%s]", net.Node(laptop).ID()) {
			t.Fatalf("got %+v, %v", removed, err)
		}
		net.Kill(0)
		noError(t, net.Restart(t.Context(), 0, testnet.KeepDisk))
		noError(t, net.Restart(t.Context(), 1, testnet.LoseDisk))
		time.Sleep(3 * time.Minute)
		net.Kill(0)
		time.Sleep(3 * time.Minute)

		st, err := net.Node(1).JobStatus(t.Context(), job)
		if err != nil || st.State != protocol.StateCancelled || st.Person != "ada" || len(shell.runs("long")) != 1 {
			t.Errorf("the job of %q is %s (%v), and has run %d times", st.Person, st.State, err, len(shell.runs("long")))
		}
		if _, err := net.Node(colleague).RemoveJob(t.Context(), job); !errors.Is(err, node.ErrNotSubmitter) {
			t.Errorf("a colleague's removal gives %v", err)
		}
	})
}

func TestUsageMatchesTheRuns(t *testing.T) {
	t.Parallel()
	shell, cfg := &virtualShell{}, withGuests(3, 3)
	cfg.Slots = 2
	cfg.GPUs = map[int][]protocol.GPU{1: {{ID: "0"}}}
	simulate(t, shell.install(cfg), func(t *testing.T, net *testnet.Net) {
		assign(t, net, "ada", 3, 4)
		began := time.Now()
		wide := scriptJob(t, shellCommand("wide", 5*time.Minute))
		wide.Require.Cores, wide.Require.MilliGPUs = 2, protocol.WholeGPU/2
		short := commandsJob(t, strings.Split(strings.Repeat(",short 3s", 40), ",")[1:]...)
		jobs := map[int]protocol.CID{
			3: mustSubmit(t, t.Context(), net.Node(3), wide),
			4: mustSubmit(t, t.Context(), net.Node(4), short),
			5: mustSubmit(t, t.Context(), net.Node(5), scriptJob(t, shellCommand("other", time.Minute))),
		}
		time.Sleep(2 * time.Minute)
		net.Kill(1)
		noError(t, net.Restart(t.Context(), 1, testnet.KeepDisk))
		for i, job := range jobs {
			awaitEnd(t, net.Node(i), job)
			_, err := net.Node(i).RemoveJob(t.Context(), job)
			noError(t, err)
		}

		hoursOf := func(name string) (sum float64) {
			for _, r := range shell.runs(name) {
				sum += r.ended.Sub(r.began).Hours()
			}
			return sum
		}
		report, err := net.Node(5).People().Usage(t.Context(), began)
		noError(t, err)
		got := map[string]float64{}
		for _, row := range report.Rows {
			got[row.Person] += row.CPUHours
			got["GPU"] += row.GPUHours
		}
		for key, want := range map[string]float64{"ada": 2*hoursOf("wide") + hoursOf("short"), "": hoursOf("other"), "GPU": hoursOf("wide") / 2} {
			t.Logf("%q has %.5f hours, and its runs %.5f", key, got[key], want)
			if !(math.Abs(got[key]/want-1) <= 0.02) || len(report.Missing) > 0 {
				t.Errorf("%q has %f hours, want %f; missing: %v", key, got[key], want, report.Missing)
			}
		}

		gone := net.Node(2).Status().Name
		net.Kill(2)
		report, err = net.Node(5).People().Usage(t.Context(), began)
		if err != nil || len(report.Missing) != 1 || report.Missing[0].Name != gone {
			t.Errorf("without %s, the missing nodes are %v (%v)", gone, report.Missing, err)
		}
	})
}
