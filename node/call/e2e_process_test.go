//go:build e2e && unix

package call_test

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/node/call"
	"github.com/meshnode/meshnode/node/lite"
)

var mailCount = flag.Int("mails", 400, "the number of mails in each part of TestMailsThroughDeploys")

// The variables that make the test program a server.
const (
	serverDirVar = "CALL_TEST_SERVER_DIR"
	joinVar      = "CALL_TEST_JOIN"
)

// batchSize is the number of mails in a batch. The last batch of five is submitted by a function.
const batchSize = 10

// order asks a server to submit a batch. The reply repeats it.
type order struct {
	Batch int
	Jobs  []string // in the reply, if the batch was accepted
	Error string
}

// mailer has the functions of a server.
type mailer struct{ mail, newsletter *call.Func[int, int] }

// newMailer returns functions that append a line to a file for each mail, with its number and the ID of its job.
func newMailer(outbox io.Writer) (m mailer) {
	m.mail = call.Define("mail@1", func(ctx context.Context, number int) (int, error) {
		if _, err := fmt.Fprintln(outbox, number, call.ID(ctx)); err != nil {
			return 0, err
		}
		return number, nap(ctx, 20*time.Millisecond) // until the other side has confirmed it
	})
	m.newsletter = call.Define("newsletter@1", func(ctx context.Context, batch int) (int, error) {
		_, err := m.submitMails(ctx, call.Node(ctx), batch)
		return batch, err
	})
	return m
}

// hasKeys reports whether the mails of a batch have keys. Half of those from functions have none.
func hasKeys(batch int) bool { return batch%10 != 9 }

func (m mailer) submitMails(ctx context.Context, n call.Host, batch int) (ids []string, _ error) {
	for number := batch * batchSize; number < (batch+1)*batchSize; number++ {
		var key call.Option
		if hasKeys(batch) {
			key = call.Key(fmt.Sprint(number))
		}
		job, err := m.mail.Submit(ctx, n, number, key)
		if err != nil {
			return nil, err
		}
		ids = append(ids, job.ID)
	}
	return ids, nil
}

func (m mailer) serve(ctx context.Context, n call.Host, o order) order {
	var err error
	if o.Batch%5 == 4 {
		_, err = m.newsletter.Submit(ctx, n, o.Batch, call.Key(fmt.Sprint(o.Batch)), call.Tries(100))
	} else {
		o.Jobs, err = m.submitMails(ctx, n, o.Batch)
	}
	if err != nil {
		o.Error = err.Error()
	}
	return o
}

// TestServer is the server of TestMailsThroughDeploys. SIGTERM makes it call Shutdown, and SIGINT Close.
func TestServer(t *testing.T) {
	dir := os.Getenv(serverDirVar)
	if dir == "" {
		return
	}
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT)
	m := newMailer(must(os.OpenFile(dir+".outbox", os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600))(t))
	n := must(lite.Start(context.Background(), lite.Config{
		Dir: dir, Name: filepath.Base(dir), Listen: []string{"/ip4/127.0.0.1/tcp/0"}, NoNAT: true, Join: os.Getenv(joinVar),
		Slots: 4, Majority: true, Funcs: call.Funcs(m.mail, m.newsletter),
	}))(t)
	replies := os.NewFile(3, "replies")
	token, _ := n.Invite(api.InviteOptions{Nodes: 2}) // only the founder may
	fmt.Fprintln(replies, token)

	go func() {
		for orders := json.NewDecoder(os.Stdin); ; {
			var o order
			if orders.Decode(&o) != nil {
				os.Exit(1) // the test has ended
			}
			go func() { _ = json.NewEncoder(replies).Encode(m.serve(context.Background(), n, o)) }()
		}
	}()
	stop := n.Close
	if <-signals == syscall.SIGTERM {
		stop = func() error { return n.Shutdown(context.Background()) }
	}
	if err := stop(); err != nil {
		t.Fatal(err)
	}
}

// server is one run of TestServer.
type server struct {
	cmd    *exec.Cmd
	orders io.Writer
	token  string
	ended  chan struct{}
	waits  sync.Map // batch -> chan order
}

func startServer(t *testing.T, dir, token string) *server {
	t.Helper()
	s := &server{cmd: exec.Command(os.Args[0], "-test.run=^TestServer$"), ended: make(chan struct{})}
	r, w, err := os.Pipe()
	s.cmd.Env = append(os.Environ(), serverDirVar+"="+dir, joinVar+"="+token)
	s.cmd.ExtraFiles = []*os.File{w}
	s.cmd.Stdout = t.Output()
	s.cmd.Stderr = t.Output()
	s.orders = must(s.cmd.StdinPipe())(t)
	if err := errors.Join(err, s.cmd.Start(), w.Close()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.stop(syscall.SIGKILL) })

	replies := bufio.NewScanner(r)
	isReady := replies.Scan()
	s.token = replies.Text()
	go func() {
		defer close(s.ended)
		defer r.Close()
		for replies.Scan() {
			var o order
			_ = json.Unmarshal(replies.Bytes(), &o) // a killed server may leave half a line
			if reply, ok := s.waits.LoadAndDelete(o.Batch); ok && json.Valid(replies.Bytes()) {
				reply.(chan order) <- o
			}
		}
		_ = s.cmd.Wait()
	}()
	if !isReady {
		t.Fatalf("the server in %s has not started", dir)
	}
	return s
}

func (s *server) stop(with os.Signal) {
	_ = s.cmd.Process.Signal(with) // it may have ended
	<-s.ended
}

// submit returns the reply to an order, unless the server takes longer than timeout or ends.
func (s *server) submit(batch int, timeout time.Duration) order {
	reply := make(chan order, 1)
	s.waits.Store(batch, reply)
	_ = json.NewEncoder(s.orders).Encode(order{Batch: batch}) // ended tells of a failure
	select {
	case o := <-reply:
		return o
	case <-s.ended:
	case <-time.After(timeout): // a client gives up, and asks another server
	}
	return order{Error: "no reply"}
}

// site is three servers.
type site struct {
	dir     string
	servers [3]atomic.Pointer[server]
	jobs    sync.Map // of the accepted mails, by number
}

func (s *site) start(t *testing.T, i int, token string) {
	s.servers[i].Store(startServer(t, filepath.Join(s.dir, fmt.Sprint("server-", i)), token))
}

// send submits a batch until some server accepts it. A server goes on with an order that the client has given up, so the
// timeout doubles. Otherwise, on a slow machine, orders would arrive faster than they are served, and none would succeed.
func (s *site) send(ctx context.Context, batch int) error {
	for timeout := 2 * time.Second; ; timeout = min(2*timeout, time.Minute) {
		o := s.servers[rand.N(len(s.servers))].Load().submit(batch, timeout)
		if o.Error == "" {
			for i, id := range o.Jobs {
				s.jobs.Store(batch*batchSize+i, id)
			}
			return nil
		}
		if !lifetime.Sleep(ctx, 50*time.Millisecond) {
			return fmt.Errorf("batch %d: %s", batch, o.Error)
		}
	}
}

// sent returns the job of each run of each mail.
func (s *site) sent(t *testing.T) map[int][]string {
	all := map[int][]string{}
	for _, name := range must(filepath.Glob(filepath.Join(s.dir, "*.outbox")))(t) {
		for line := range strings.Lines(string(must(os.ReadFile(name))(t))) {
			var number int
			var id string
			if _, err := fmt.Sscanln(line, &number, &id); err == nil {
				all[number] = append(all[number], id)
			}
		}
	}
	return all
}

// TestMailsThroughDeploys submits mails to three processes, while it disturbs one after the other.
func TestMailsThroughDeploys(t *testing.T) {
	deployBy := func(signal os.Signal) func(*testing.T, *site, int) {
		return func(t *testing.T, s *site, round int) {
			s.servers[round%3].Load().stop(signal)
			s.start(t, round%3, "")
		}
	}
	stall := func(_ *testing.T, s *site, round int) {
		process := s.servers[round%3].Load().cmd.Process
		_ = process.Signal(syscall.SIGSTOP)
		time.Sleep([]time.Duration{3, 1, 5, 10, 2, 7}[round%6] * time.Second)
		_ = process.Signal(syscall.SIGCONT)
	}
	byAnyFault := func(t *testing.T, s *site, round int) {
		[]func(*testing.T, *site, int){deployBy(syscall.SIGKILL), stall, deployBy(syscall.SIGINT), stall}[round%4](t, s, round+round/4)
	}
	t.Run("Shutdown", func(t *testing.T) { sendMails(t, deployBy(syscall.SIGTERM), true) })
	t.Run("faults", func(t *testing.T) { sendMails(t, byAnyFault, false) })
}

func sendMails(t *testing.T, disturb func(t *testing.T, s *site, round int), onlyOnce bool) {
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	s := &site{dir: t.TempDir()}
	s.start(t, 0, "")
	for i := 1; i < len(s.servers); i++ {
		s.start(t, i, s.servers[0].Load().token)
	}

	var clients errgroup.Group
	var next atomic.Int64
	for range 8 {
		clients.Go(func() (err error) {
			for batch := 0; err == nil; lifetime.Sleep(ctx, 500*time.Millisecond) {
				if batch = int(next.Add(1) - 1); batch >= *mailCount/batchSize {
					return nil
				}
				err = s.send(ctx, batch)
			}
			return err
		})
	}
	batches, rounds := *mailCount/batchSize, max(4, *mailCount/500)
	for round := range rounds {
		lifetime.Poll(ctx, 20*time.Millisecond, func() bool { return int(next.Load()) > batches*(round+1)/(rounds+1) })
		disturb(t, s, round)
	}
	if err := clients.Wait(); err != nil {
		t.Error(err)
	}
	lifetime.Poll(ctx, time.Second, func() bool { return len(s.sent(t)) == *mailCount })
	time.Sleep(3 * time.Second) // for any repeated runs

	sent, repeated := s.sent(t), 0
	for number := range *mailCount {
		ids := slices.Clone(sent[number])
		repeated += max(0, len(ids)-1)
		if accepted, ok := s.jobs.Load(number); ok {
			ids = append(ids, accepted.(string))
		}
		switch isOneJob := len(slices.Compact(ids)) == 1; {
		case len(sent[number]) == 0:
			t.Errorf("mail %d was not sent", number)
		case !isOneJob && hasKeys(number/batchSize):
			t.Errorf("the key of mail %d has the jobs %v", number, ids)
		case onlyOnce && len(sent[number]) > 1:
			t.Errorf("mail %d was sent %d times", number, len(sent[number]))
		}
	}
	t.Logf("%d mails through %d rounds; %d were repeated", *mailCount, rounds, repeated)
}
