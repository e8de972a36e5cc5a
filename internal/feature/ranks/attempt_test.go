package ranks

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/feature/access/sshclient"
	"github.com/meshnode/meshnode/internal/frontend/named"
	"github.com/meshnode/meshnode/protocol"
)

// runsForever makes every rank say that it runs, and wait to be stopped.
const runsForever = `echo $NODE_RANK >out$NODE_RANK; trap 'mark term$NODE_RANK; exit' TERM; mark up$NODE_RANK; sleep 600 & wait`

func TestAllRanksSucceed(t *testing.T) {
	m := newMesh(t, `[ $NODE_RANK = 2 ] || await done$((NODE_RANK + 1))
		echo $NODE_RANK of $NNODES at $MASTER_ADDR:$MASTER_PORT; printf 'err%s' $NODE_RANK >&2
		echo same >same; [ $NODE_RANK != 2 ] || echo 2 >last; mark done$NODE_RANK`)
	m.command.Returns = []string{"same", "last"}
	r := m.run(nil)
	if r.err != nil || r.end.Failed() || r.Commands != 1 || r.FailedCommands != 0 {
		t.Fatalf("got %+v and %+v", r, r.end)
	}
	if want := "0 of 3 at rank0:29500\n1 of 3 at rank0:29500\n2 of 3 at rank0:29500\n"; r.stdout != want {
		t.Errorf("standard output is %q, want %q", r.stdout, want)
	}
	wantText(t, "standard error", r.stderr, "[rank 0] err0\n", "[rank 1] err1\n", "[rank 2] err2\n")
	wantText(t, "the log", string(r.Log), "[rank 1] 1 of 3", "[rank 2] err2\n")
	want := map[string]string{"same": "same\n", "last": "2\n"}
	if !maps.Equal(r.files, want) || len(r.end.Warnings) > 0 {
		t.Errorf("got the files %q and the warnings %q", r.files, r.end.Warnings)
	}
}

func TestReadingTheOthersFilesFailsTheScript(t *testing.T) {
	const shards = `mkdir parts; echo $NODE_RANK >parts/$NODE_RANK.txt; `
	for code, fails := range map[string]bool{
		shards + `[ $NODE_RANK != 0 ] || cat parts/*.txt >all`:          true,
		shards + `for f in parts/*; do wc -l "$f"; done`:                true,
		shards + `[ $NODE_RANK != 0 ] || echo 3 >parts/count`:           false,
		shards + `cat parts/$NODE_RANK.txt parts/$NODE_RANK.*`:          false,
		shards + `[ $NODE_RANK != 0 ] || { echo >a.log; cat ./*.log; }`: false,
	} {
		t.Run(code, func(t *testing.T) {
			m := newMesh(t, code)
			m.command.Returns = []string{shellcmd.Everything}
			m.command.Patterns = true
			m.command.Named = named.NewFinder(named.Job{}).Find(named.Command{Code: code}).Named
			r := m.run(nil)
			if r.end.Failed() != fails || len(r.end.Warnings) > 0 || r.files["parts/2.txt"] != "2\n" {
				t.Errorf("got the files %q and %+v", r.files, r.end)
			}
			if fails {
				wantText(t, "the reason", r.end.Reason, "the script reads parts/*", "--after")
			}
		})
	}
}

func TestDifferentVersionsFailTheScript(t *testing.T) {
	m := newMesh(t, `printf $NODE_RANK >differs`)
	m.command.Returns = []string{"differs"}
	r := m.run(nil)
	want := map[string]string{"differs": "0", "meshnode-rank-1/differs": "1", "meshnode-rank-2/differs": "2"}
	if !maps.Equal(r.files, want) || r.end.Status() != 1 || r.FailedCommands != 1 || len(r.end.Warnings) > 0 {
		t.Errorf("got the files %q and %+v", r.files, r.end)
	}
	wantText(t, "the reason", r.end.Reason, "different files under one name", "meshnode-rank-2/differs", "$NODE_RANK")
}

func TestFileThatNoRankMakesIsMissing(t *testing.T) {
	m := newMesh(t, `[ $NODE_RANK != 1 ] || touch a.csv`)
	m.command.Returns = []string{"*.csv", "model"}
	r := m.run(nil)
	if !slices.Equal(r.end.Missing, []string{"model"}) || r.FailedCommands != 1 {
		t.Errorf("got %+v", r.end)
	}
}

func TestReasonHidesSecrets(t *testing.T) {
	m := newMesh(t, `echo $NODE_RANK >page-password123`)
	m.command.Returns = []string{"page-*"}
	m.secrets = []string{"password123"}
	reason := m.run(nil).end.Reason
	if !strings.Contains(reason, "meshnode-rank-1/page-") || strings.Contains(reason, "password123") {
		t.Errorf("the reason is %s", reason)
	}
}

func TestFailureStopsTheOthers(t *testing.T) {
	m := newMesh(t, `if [ $NODE_RANK = 1 ]; then await up0; await up2; echo boom >&2; exit 3; fi; echo noise; `+runsForever)
	m.command.Returns = []string{"out*"}
	r := m.run(nil)
	if r.err != nil || r.end.Status() != 3 || r.end.Text() != "rank 1 on node b: exit status 3" || m.returned {
		t.Fatalf("got %v and %+v", r.err, r.end)
	}
	if r.end.Blame != shellcmd.BlameRank {
		t.Errorf("the blame is %d", r.end.Blame)
	}
	if !m.isMarked("term0") || !m.isMarked("term2") || len(r.files) != 2 {
		t.Errorf("the others must get SIGTERM and return their files, which are %q", r.files)
	}
	for _, n := range m.nodes {
		if !n.isIdle.Load() {
			t.Errorf("the seat on node %s would object to the failure of its own attempt", n.name)
		}
	}
	wantText(t, "the log", string(r.Log), "failed first:\n[rank 1] boom\n(rank 1 on node b: exit status 3)\n")
}

// The report of the rank that fails first arrives last, because its node is slow to send it.
func TestFirstFailureCounts(t *testing.T) {
	m := newMesh(t, `case $NODE_RANK in 2) exit 7;; *) await go; exit 1;; esac`)
	slow, run := m.nodes[2], m.nodes[2].Run
	slow.Run = func(ctx context.Context, w task.Work) (task.Output, error) {
		out, err := run(ctx, w)
		m.mark("go")
		m.awaitStates("ended ended ended")
		return out, err
	}
	r := m.run(nil)
	if r.end.Status() != 7 {
		t.Errorf("got %+v", r.end)
	}
	wantText(t, "the reason", r.end.Reason, "rank 2 on node c: exit status 7; rank", "failed after it")
}

func TestLostRankRestartsTheAttempt(t *testing.T) {
	for name, c := range map[string]struct {
		script string
		lose   func(*mesh)
	}{
		"its stream ends": {runsForever, func(m *mesh) {
			m.await("up0", "up1", "up2")
			m.nodes[2].disconnect()
		}},
		"its node is paused": {runsForever, func(m *mesh) {
			m.await("up0", "up1", "up2")
			m.nodes[2].vacate(nil)
		}},
		"the others have already failed": {`[ $NODE_RANK = 2 ] || { await up2; exit 1; }; trap '' TERM; mark up2; await go`, func(m *mesh) {
			m.awaitStates("ended ended ended")
			m.nodes[2].disconnect()
			m.mark("go")
		}},
		"it had ended before another failed": {`[ $NODE_RANK = 2 ] || { await go; exit 1; }`, func(m *mesh) {
			m.awaitStates("running running ended")
			m.nodes[2].disconnect()
			m.mark("go")
		}},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMesh(t, c.script)
			r := m.run(func() { c.lose(m) })
			if !errors.Is(r.err, context.Canceled) || !m.returned || r.Commands != 0 || r.end != nil {
				t.Errorf("got %+v, and the task was returned: %v", r, m.returned)
			}
			wantText(t, "the notes", string(m.notes.Bytes()), "rank 2 on node c was lost")
			if c.script == runsForever && !(m.isMarked("term0") && m.isMarked("term1") && m.isMarked("term2")) {
				t.Error("a rank got no SIGTERM")
			}
		})
	}
}

func TestNoScriptStartsUnlessAllCan(t *testing.T) {
	second := ids("b")[0]
	unavailable := &task.Failed{Kind: protocol.FailHost, Code: protocol.Unavailable, Text: "no Python"}
	lost := protocol.NewCID(protocol.CodecRaw, []byte("input"))
	for name, c := range map[string]struct {
		fault    error
		want     *task.Failed // nil if the task is to be returned
		declines bool
	}{
		"no seat":     {},
		"unavailable": {unavailable, nil, true},
		"broken":      {errors.New("no disk"), &task.Failed{Kind: protocol.FailHost, Text: "rank 1 on node b: no disk", Rank: second}, true},
		"lost input": {
			&task.Failed{Kind: protocol.FailInput, Lost: lost, Text: "gone"},
			&task.Failed{Kind: protocol.FailInput, Lost: lost, Text: "rank 1 on node b: gone", Rank: second}, false,
		},
		"more memory": {
			&task.Failed{Kind: protocol.FailHost, Memory: 5, Text: "more"},
			&task.Failed{Kind: protocol.FailHost, Memory: 5, Text: "rank 1 on node b: more", Rank: second}, false,
		},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMesh(t, "mark started")
			m.nodes[1].fault, m.nodes[1].isRefused = c.fault, c.fault == nil
			failed, _ := errors.AsType[*task.Failed](m.run(nil).err)
			if !reflect.DeepEqual(failed, c.want) || m.returned != (c.want == nil) || m.isMarked("started") {
				t.Errorf("got %#v, and the task was returned: %v", failed, m.returned)
			}
			if declines := m.nodes[1].declined != nil; declines != c.declines {
				t.Errorf("the node declines the job: %v", declines)
			}
		})
	}
}

func TestCancellation(t *testing.T) {
	for name, c := range map[string]struct {
		cancel func(*mesh)
		files  int
	}{
		"paused":  {func(m *mesh) { m.cancel(nil) }, 0},
		"dropped": {func(m *mesh) { m.cancel(task.ErrDropped) }, 3},
		"another node learns it first": {func(m *mesh) {
			m.nodes[1].vacate(task.ErrDropped)
			m.await("term0")
			m.cancel(task.ErrDropped)
		}, 3},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMesh(t, runsForever)
			m.command.Returns = []string{"out*"}
			r := m.run(func() {
				m.await("up0", "up1", "up2")
				c.cancel(m)
			})
			m.await("term0", "term1", "term2")
			if !errors.Is(r.err, context.Canceled) || m.returned || len(r.files) != c.files {
				t.Errorf("got %+v", r)
			}
			if c.files > 0 && (r.Commands != 1 || !r.end.Failed()) {
				t.Errorf("got %+v", r.end)
			}
		})
	}
}

func TestTimeLimit(t *testing.T) {
	for _, firstOnly := range []bool{false, true} {
		m := newMesh(t, "sleep 600")
		m.work.Manifest.Ranks.FirstOnly = firstOnly
		m.command.Timeout = 50 * time.Millisecond
		wantText(t, "the reason", m.run(nil).end.Reason, "it ran longer than its time limit of 50ms")
	}
}

func TestRetryStartsAllRanksAgain(t *testing.T) {
	m := newMesh(t, `echo $NODE_RANK; [ $NODE_RANK != 2 ] || [ -e "$SHARED/tried" ] || { mark tried; exit 1; }`)
	m.work.Manifest.Policy.Tries = 3
	r := m.run(nil)
	if len(m.results) != 2 || !m.results[0].end.Failed() || r.end.Failed() || r.stdout != "0\n1\n2\n" {
		t.Errorf("got %+v", m.results)
	}
}

func TestAllRanksResumeFromOneCheckpoint(t *testing.T) {
	m := newMesh(t, `[ $NODE_RANK != 2 ] || echo partial`)
	m.restored = protocol.NewCID(protocol.CodecRaw, []byte("checkpoint"))
	run := m.nodes[1].Run
	m.nodes[1].Run = func(ctx context.Context, w task.Work) (task.Output, error) {
		w.Note("warning: it wrote a checkpoint")
		return run(ctx, w)
	}
	r := m.run(nil)
	if m.nodes[1].borrowed != m.restored || m.nodes[2].borrowed != m.restored {
		t.Error("a rank did not get the first rank's checkpoint")
	}
	wantText(t, "the warnings", fmt.Sprint(r.end.Warnings), "on rank 1, it wrote a checkpoint")
}

func TestFirstOnlyEntersTheOthers(t *testing.T) {
	m := newMesh(t, `echo only $NODE_RANK; echo plain >&2; await go`)
	m.work.Manifest.Ranks.FirstOnly = true
	m.command.Returns = []string{"made"}
	m.nodes[2].relayed = true
	attempt := attemptName(seatRequest{Job: m.work.Job, Seats: 7}, 1)
	r := m.run(func() {
		defer m.mark("go")
		m.awaitStates("running running running")
		socket := m.nodes[0].find(attempt).dir.Socket
		for rank, script := range map[int]string{0: "echo $NODE_RANK", 2: "echo $NODE_RANK | tee made"} {
			if out, err := runOn(socket, rank, script); err != nil || out != fmt.Sprintln(rank) {
				t.Errorf("rank %d printed %q, %v", rank, out, err)
			}
		}
		if _, err := runOn(socket, 3, "true"); err == nil {
			t.Error("entered a rank that does not exist")
		}
		near, _ := net.Pipe()
		if err := m.nodes[1].serveVisit(t.Context(), pipeStream{near, "other"}, attempt); err == nil {
			t.Error("admitted a node that has no rank")
		}
		status := m.nodes[1].Attempts(t.Context(), m.work.Job, ids("a"))[0]
		links := []api.RankLink{{From: 0, To: 2, Relayed: true, RoundTrip: time.Millisecond}, {From: 1, To: 2, Relayed: true, RoundTrip: time.Millisecond}}
		if status.Ranks[2] != (api.Rank{Rank: 2, Node: m.nodes[2].ID(), NodeName: "c", Host: "rank2", State: api.RankRunning}) || !slices.Equal(status.Links, links) {
			t.Errorf("the status is %+v", status)
		}
	})
	if r.err != nil || r.end.Failed() || r.stdout != "only 0\n" || r.stderr != "plain\n" || r.files["made"] != "2\n" {
		t.Errorf("got %+v and %+v", r, r.end)
	}
}

func runOn(socket string, rank int, script string) (string, error) {
	conn, err := net.Dial("unix", socket)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	fmt.Fprintln(conn, rank)
	client, err := sshclient.New(conn)
	if err != nil {
		return "", err
	}
	defer client.Close()
	session, err := client.NewSession()
	if err != nil {
		return "", err
	}
	out, err := session.Output(script)
	return string(out), err
}

func TestSeatChecksItsTable(t *testing.T) {
	m := newMesh(t, "")
	st := &seat{Service: m.nodes[1].Service, leader: m.nodes[0].ID(), work: m.work}
	if err := st.check(table{Try: 1, Rank: 1, Nodes: ids("a", "b", "c")}); err != nil {
		t.Error(err)
	}
	for name, bad := range map[string]table{
		"too few":        {Try: 1, Rank: 1, Nodes: ids("a", "b")},
		"repeated":       {Try: 1, Rank: 1, Nodes: ids("a", "b", "b")},
		"another leader": {Try: 1, Rank: 1, Nodes: ids("c", "b", "a")},
		"another rank":   {Try: 1, Rank: 2, Nodes: ids("a", "b", "c")},
		"no rank":        {Try: 1, Rank: -1, Nodes: ids("a", "c", "d")},
		"too many tries": {Try: 2, Rank: 1, Nodes: ids("a", "b", "c")},
	} {
		if st.check(bad) == nil {
			t.Errorf("%s: the table was accepted", name)
		}
	}
}

func TestSeatRefusesALeaderThatMayNotRunTheJob(t *testing.T) {
	_, key, _ := crypto.GenerateEd25519Key(nil)
	other, err := peer.IDFromPublicKey(key)
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		secrets *protocol.Secrets
		require protocol.Require
		runs    bool
	}{
		"a recipient":      {secrets: &protocol.Secrets{Recipients: ids("a", "b", "c")}, runs: true},
		"no recipient":     {secrets: &protocol.Secrets{Recipients: ids("b", "c", "d")}},
		"required by name": {require: protocol.Require{Nodes: []string{"11", other.String()}}, runs: true},
		"another ID":       {require: protocol.Require{Nodes: []string{other.String()}}},
		"a writable mount": {require: protocol.Require{Mounts: []protocol.Mount{{Writable: true}}}},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMesh(t, "mark started")
			m.work.Manifest.Secrets, m.work.Manifest.Require = c.secrets, c.require
			if r := m.run(nil); m.isMarked("started") != c.runs || m.returned == c.runs {
				t.Errorf("got %+v, and the task was returned: %v", r, m.returned)
			}
		})
	}
	required := &protocol.Manifest{Require: protocol.Require{Nodes: []string{other.String()}}}
	if err := New(Config{}).checkLeader(other, required); err != nil {
		t.Error(err)
	}
}

func TestLineSplitter(t *testing.T) {
	long := strings.Repeat("x", maxLine)
	for text, want := range map[string][]string{
		"a\nb":          {"a\n", "b\n"},
		"a\r\n1%\r2%\r": {"a\r\n", "1%\r", "2%\r\n"},
		long + "y\n":    {long + "\n", "y\n"},
	} {
		for _, size := range []int{1, len(text)} {
			var got []string
			s := lineSplitter{each: func(line []byte) error { got = append(got, string(line)); return nil }}
			for piece := range slices.Chunk([]byte(text), size) {
				_, _ = s.Write(piece)
			}
			if _ = s.flush(); !slices.Equal(got, want) {
				t.Errorf("in pieces of %d, %.20q became %.20q", size, text, got)
			}
		}
	}
}
