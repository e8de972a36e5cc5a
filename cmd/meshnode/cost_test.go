package main

import (
	"cmp"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/server/nodeapi"
	"github.com/meshnode/meshnode/protocol"
)

const (
	protocolPage = "../../docs/design/protocol.md"
	// samples is the number of jobs of which a test takes the median, because a timer may fire in the middle of one.
	samples = 7
	// maxCalls bounds the search for calls that their submitter does not coordinate, which are two in three.
	maxCalls = 100
)

// budget is what a lone job may cost on three nodes. One more round would add two messages.
//
// Six of the messages compare the ended job. In a series of jobs, all those of one second share these six.
type budget struct {
	messages        int
	checks, flushes int64
}

func TestCostOfCall(t *testing.T) {
	withMeter(t, func(t *testing.T, m *meter) {
		checkBudget(t, m, budget{messages: 17, checks: 8, flushes: 3}, func() { m.call() })
	})
}

// TestCostOfSubmitWait runs the real command against the node's API.
func TestCostOfSubmitWait(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("HOME", t.TempDir())
	stderr := redirectStderr(t)
	// The first call starts a goroutine, for which virtual time would wait if the command made that call.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)

	withMeter(t, func(t *testing.T, m *meter) {
		n := m.net.Node(0)
		dir := n.Status().Dir
		server := newMemoryServer(nodeapi.Handler(n, dir, slog.New(slog.DiscardHandler)))
		defer server.stop()

		checkBudget(t, m, budget{messages: 29, checks: 8, flushes: 3}, func() {
			a := &app{Connect: server.connect}
			root := newRoot(a)
			root.SetArgs([]string{"--dir", dir, "submit", "--wait", "--", "true"})
			if status := a.execute(t.Context(), root); status != 0 {
				printed, _ := os.ReadFile(stderr) // it only explains the failure
				t.Fatalf("exit status %d:\n%s", status, printed)
			}
		})
	})
}

// redirectStderr sends os.Stderr to a file until the test ends, and returns the file's path.
func redirectStderr(t *testing.T) string {
	file, err := os.Create(filepath.Join(t.TempDir(), "stderr"))
	if err != nil {
		t.Fatal(err)
	}
	before := os.Stderr
	os.Stderr = file
	t.Cleanup(func() {
		os.Stderr = before
		file.Close()
	})
	return file.Name()
}

// checkBudget measures several jobs, and checks the one with the median number of messages.
func checkBudget(t *testing.T, m *meter, most budget, run func()) {
	t.Helper()
	var costs []cost
	for range samples {
		costs = append(costs, m.measure(run))
	}
	slices.SortFunc(costs, func(a, b cost) int { return cmp.Compare(len(a.messages), len(b.messages)) })
	got := costs[samples/2]

	// A submitter that is the first coordinator needs no RPC submit. Any other saving should lower the budget.
	if n := len(got.messages); n > most.messages || n < most.messages-1 {
		names := map[peer.ID]string{}
		for i := range m.net.Len() {
			names[m.net.Node(i).ID()] = fmt.Sprint("node ", i)
		}
		t.Errorf("a job took %d messages, want %d or one less:\n%s", n, most.messages, transcript(got.messages, names))
	}
	if got.checks == 0 || got.checks > most.checks {
		t.Errorf("a job took %d signature checks, want 1 to %d", got.checks, most.checks)
	}
	if got.flushes != most.flushes { // with fewer, a power failure could lose a copy of the commit
		t.Errorf("a job took %d flushes, want %d", got.flushes, most.flushes)
	}
}

// TestTranscriptOfSmallJob compares the messages of a durable call with the table in the protocol's description.
func TestTranscriptOfSmallJob(t *testing.T) {
	want := documentedTranscript(t)
	withMeter(t, func(t *testing.T, m *meter) {
		var all []string
		for calls := 0; len(all) < samples; calls++ {
			if calls == maxCalls {
				t.Fatalf("only %d of %d calls had three different roles", len(all), calls)
			}
			var job string
			c := m.measure(func() { job = m.call() })
			if roles := rolesOf(t, m, job); len(roles) == 3 {
				own := slices.DeleteFunc(c.messages, func(sent message) bool { return sent.compares })
				all = append(all, transcript(own, roles))
			}
		}

		slices.Sort(all) // a transcript that most calls have is then in the middle
		if got := all[samples/2]; got != want {
			t.Errorf("the nodes sent:\n%s\nbut %s shows:\n%s", got, protocolPage, want)
		}
	})
}

// rolesOf names the nodes of an ended call. Its random ID decides whether the submitter is also the coordinator, in
// which case rolesOf returns nil.
func rolesOf(t *testing.T, m *meter, job string) map[peer.ID]string {
	id, err := protocol.ParseCID(job)
	if err != nil {
		t.Fatal(err)
	}
	st, err := m.net.Node(0).JobStatus(t.Context(), id)
	if err != nil {
		t.Fatal(err)
	}

	if st.Submitter == st.Stewards[0] {
		return nil
	}

	roles := map[peer.ID]string{}
	for i := range m.net.Len() {
		roles[m.net.Node(i).ID()] = "follower"
	}
	roles[st.Submitter] = "submitter"
	roles[st.Stewards[0]] = "coordinator"
	return roles
}

// transcript returns a Markdown table of messages in causal order. Those of one hop are concurrent, and are sorted
// by their text.
func transcript(messages []message, names map[peer.ID]string) string {
	row := func(sent message) string {
		hops := 1 + sent.at.Sub(messages[0].at)/hop
		return fmt.Sprintf("| %d | %s | %s | %s |\n", int(hops), names[sent.from], names[sent.to], sent.text)
	}
	sorted := slices.SortedFunc(slices.Values(messages), func(a, b message) int {
		return cmp.Or(a.at.Compare(b.at), strings.Compare(row(a), row(b)))
	})

	var table strings.Builder
	table.WriteString("| Hop | From | To | Message |\n|---|---|---|---|\n")
	for _, sent := range sorted {
		table.WriteString(row(sent))
	}
	return table.String()
}

// documentedTranscript returns the table in the section "A small job".
func documentedTranscript(t *testing.T) string {
	page, err := os.ReadFile(protocolPage)
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "\n### A small job\n")
	section, _, _ = strings.Cut(section, "\n#")

	var table strings.Builder
	for line := range strings.Lines(section) {
		if strings.HasPrefix(line, "|") {
			table.WriteString(line)
		}
	}
	return table.String()
}
