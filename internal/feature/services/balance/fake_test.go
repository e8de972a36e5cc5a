package balance

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/feature/access/sshclient"
	"github.com/meshnode/meshnode/protocol"
)

// handler is the program of each replica.
type handler func(replica int, w http.ResponseWriter, r *http.Request)

// fakeService has replicas in memory, and a client of a Balancer in front of them.
type fakeService struct {
	t       *testing.T
	group   *lifetime.Group
	pool    *Pool
	client  *http.Client
	servers []*fakeServer
	changed lifetime.Broadcast
	ended   chan struct{}

	mu     sync.Mutex
	view   api.ServiceView
	demand int
}

const fakeJob = protocol.CID("job")

// withService runs a test in virtual time, with ready replicas.
func withService(t *testing.T, replicas int, h handler, test func(*testing.T, *fakeService)) {
	serve := func(replica int, listener net.Listener) {
		// Serve does not wait for its connections. After a request whose body was cut off, net/http lingers before
		// it closes one, and virtual time stops when the test returns.
		var open sync.WaitGroup
		defer open.Wait()
		server := &http.Server{
			Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { h(replica, w, r) }),
			ConnState: func(_ net.Conn, state http.ConnState) {
				switch state {
				case http.StateNew:
					open.Add(1)
				case http.StateClosed, http.StateHijacked:
					open.Done()
				}
			},
		}
		_ = server.Serve(listener)
	}
	withServers(t, replicas, serve, test)
}

// withServers is like withService, for replicas that accept their own connections.
func withServers(t *testing.T, replicas int, serve func(int, net.Listener), test func(*testing.T, *fakeService)) {
	synctest.Test(t, func(t *testing.T) {
		s := &fakeService{t: t, group: lifetime.NewGroup(), ended: make(chan struct{}), view: api.ServiceView{Job: fakeJob, Port: 80, Check: "/"}}
		var serving sync.WaitGroup
		defer serving.Wait()
		for i := range replicas {
			server := &fakeServer{accepted: make(chan net.Conn), killed: make(chan struct{})}
			s.servers = append(s.servers, server)
			s.view.Replicas = append(s.view.Replicas, api.Replica{Task: strconv.Itoa(i), State: protocol.ReplicaReady})
			serving.Go(func() { serve(i, server) })
		}
		s.pool = NewPool(s.group, func(context.Context, string) (Service, error) { return s, nil })
		dial := func(ctx context.Context, _, _ string) (net.Conn, error) { return s.pool.Dial(ctx, fakeJob, 0) }
		s.client = &http.Client{Transport: &http.Transport{DialContext: dial}}
		defer s.group.Wait()
		defer s.group.Stop()
		test(t, s)
	})
}

func (s *fakeService) Run(ctx context.Context) error {
	lifetime.Await(ctx, s.ended)
	for _, server := range s.servers {
		_ = server.Close()
	}
	return api.ErrEnded
}

func (s *fakeService) View() (api.ServiceView, <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.view, s.changed.Next()
}

func (s *fakeService) Self() peer.ID { return "self" }

func (s *fakeService) SetDemand(open int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.demand = open
}

func (s *fakeService) wantDemand(want int) {
	s.t.Helper()
	synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.demand != want {
		s.t.Errorf("the demand is %d, want %d", s.demand, want)
	}
}

func (s *fakeService) Dial(ctx context.Context, r api.Replica) (Conn, error) {
	i, _ := strconv.Atoi(r.Task)
	if s.servers[i].unreachable {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return s.servers[i].dial()
}

func (s *fakeService) set(replica int, state protocol.ReplicaState) {
	s.change(func(v *api.ServiceView) { v.Replicas[replica].State = state })
}

// change edits the view.
func (s *fakeService) change(edit func(*api.ServiceView)) {
	s.mu.Lock()
	s.view.Replicas = slices.Clone(s.view.Replicas)
	edit(&s.view)
	s.changed.Notify()
	s.mu.Unlock()
	synctest.Wait()
}

// connect returns a client's connection that has sent text.
func (s *fakeService) connect(text string) net.Conn {
	conn, err := s.pool.Dial(s.t.Context(), fakeJob, 0)
	if err != nil {
		s.t.Fatal(err)
	}
	if text != "" {
		go func() { _, _ = io.WriteString(conn, text) }()
	}
	return conn
}

// start sends a request on a new connection, and delivers "STATUS BODY" or "cut".
func (s *fakeService) start(method, path, body string) <-chan string {
	conn := s.connect(fmt.Sprintf("%s %s HTTP/1.1\r\nHost: a\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s", method, path, len(body), body))
	answer := make(chan string, 1)
	go func() {
		defer conn.Close()
		all, err := io.ReadAll(conn)
		head, body, _ := strings.Cut(string(all), "\r\n\r\n")
		if err != nil {
			answer <- "cut"
		} else {
			answer <- strings.Fields(head)[1] + " " + body
		}
	}()
	synctest.Wait()
	return answer
}

// get uses a connection that is kept alive, and returns the body.
func (s *fakeService) get(path string) string {
	response, err := s.client.Get("http://a" + path)
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)
	synctest.Wait()
	return string(body)
}

// fakeServer is the listener of a replica.
type fakeServer struct {
	net.Listener
	accepted    chan net.Conn
	killed      chan struct{}
	unreachable bool // dials block

	mu    sync.Mutex
	conns []*fakeConn
}

func (s *fakeServer) Accept() (net.Conn, error) {
	select {
	case conn := <-s.accepted:
		return conn, nil
	case <-s.killed:
		return nil, net.ErrClosed
	}
}

// Close kills the replica. Like the kernel, it closes the connections without a reset.
func (s *fakeServer) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !lifetime.IsClosed(s.killed) {
		close(s.killed)
	}
	for _, conn := range s.conns {
		_ = conn.far.Close()
	}
	return nil
}

func (s *fakeServer) dial() (Conn, error) {
	if lifetime.IsClosed(s.killed) {
		return nil, errors.New("refused")
	}
	near, far := sshclient.Pipe()
	conn := &fakeConn{halfCloser: near.(halfCloser), far: far}
	s.mu.Lock()
	s.conns = append(s.conns, conn)
	s.mu.Unlock()
	s.accepted <- far
	return conn, nil
}

// count returns the number of connections that were made, and of those that are open.
func (s *fakeServer) count() (made, open int) {
	synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, conn := range s.conns {
		if !lifetime.IsClosed(conn.Done()) {
			open++
		}
	}
	return len(s.conns), open
}

type halfCloser interface {
	io.ReadWriteCloser
	CloseWrite() error
	Done() <-chan struct{}
}

type fakeConn struct {
	halfCloser
	far net.Conn
}
