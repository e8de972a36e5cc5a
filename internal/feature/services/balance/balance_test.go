package balance

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/feature/services/balance/http1"
	"github.com/meshnode/meshnode/protocol"
)

// slowly is how long /slow takes.
const slowly = time.Minute

// numbered answers with the replica's number and the request's body. Replica 0 never finishes the paths that
// start with /stuck.
func numbered(replica int, w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	switch path := r.URL.Path; {
	case path == "/slow":
		time.Sleep(slowly)
	case replica > 0 || !strings.HasPrefix(path, "/stuck"):
	case path == "/stuck":
		<-r.Context().Done()
		return
	default:
		conn, _, _ := http.NewResponseController(w).Hijack()
		_, _ = io.WriteString(conn, "HTTP/1.1 200 OK\r\n"+partialAnswers[path])
		return
	}
	fmt.Fprint(w, replica, string(body))
}

var partialAnswers = map[string]string{
	"/stuck/head":    "Content-",
	"/stuck/short":   "Content-Length: 9\r\n\r\npart",
	"/stuck/long":    "Content-Length: 999999\r\n\r\npart",
	"/stuck/chunked": "Transfer-Encoding: chunked\r\n\r\n4\r\npart\r\n",
	"/stuck/unsized": "\r\npart",
}

func want(t *testing.T, got, prefix string) {
	t.Helper()
	if !strings.HasPrefix(got, prefix) {
		t.Errorf("got %.200q, want %.200q", got, prefix)
	}
}

func TestEachRequestGoesToTheLeastBusy(t *testing.T) {
	withService(t, 3, numbered, func(t *testing.T, s *fakeService) {
		first := s.get("/") + s.get("/") + s.get("/") + s.get("/")
		want(t, first, "0120")
		slow := s.start("GET", "/slow", "")
		want(t, s.get("/")+s.get("/")+s.get("/")+s.get("/"), "2020")
		s.wantDemand(1)
		if made, _ := s.servers[0].count(); made != 1 {
			t.Errorf("replica 0 got %d connections for requests in a row", made)
		}
		want(t, <-slow, "200 1")
		s.wantDemand(0)
		if _, open := s.servers[0].count(); open != 0 {
			t.Error("an idle connection was kept")
		}
	})
}

func TestWithoutACheckEachConnectionStays(t *testing.T) {
	withService(t, 2, numbered, func(t *testing.T, s *fakeService) {
		s.view.Check = ""
		want(t, s.get("/")+s.get("/"), "00")
		want(t, <-s.start("GET", "/", "")+<-s.start("GET", "/", ""), "200 1200 1")
	})
}

func TestKilledReplica(t *testing.T) {
	for _, c := range []struct{ method, path, body, want string }{
		{"GET", "/stuck", "", "200 1"},
		{"PUT", "/stuck", "data", "200 1data"},
		{"PUT", "/stuck", strings.Repeat("x", http1.MaxWhole+1), "502"},
		{"POST", "/stuck", "data", "502"},
		{"GET", "/stuck/head", "", "200 1"},
		{"GET", "/stuck/short", "", "200 1"},
		{"GET", "/stuck/long", "", "cut"},
		{"GET", "/stuck/chunked", "", "cut"},
		{"GET", "/stuck/unsized", "", "cut"},
	} {
		t.Run(c.method+c.path, func(t *testing.T) {
			withService(t, 2, numbered, func(t *testing.T, s *fakeService) {
				answer := s.start(c.method, c.path, c.body)
				_ = s.servers[0].Close()
				want(t, <-answer, c.want)
				for range 2 { // it still counts as ready, but nothing reaches it
					want(t, <-s.start("POST", "/", "data"), "200 1data")
				}
				s.wantDemand(0)
			})
		})
	}
}

func TestAnAnswerMayEndWithItsConnection(t *testing.T) {
	unsized := func(_ int, w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Transfer-Encoding", "identity")
		_ = http.NewResponseController(w).Flush()
		fmt.Fprint(w, "whole")
	}
	withService(t, 1, unsized, func(t *testing.T, s *fakeService) { want(t, <-s.start("GET", "/", ""), "200 whole") })
}

func TestARequestBreaksFewReplicas(t *testing.T) {
	var reached atomic.Int32
	poisoned := func(int, http.ResponseWriter, *http.Request) {
		reached.Add(1)
		panic(http.ErrAbortHandler)
	}
	withService(t, 5, poisoned, func(t *testing.T, s *fakeService) {
		want(t, <-s.start("GET", "/", ""), "502")
		if reached.Load() != maxTries {
			t.Errorf("it reached %d replicas", reached.Load())
		}
	})
}

func TestFrozenReplica(t *testing.T) {
	withService(t, 2, numbered, func(t *testing.T, s *fakeService) {
		s.set(1, protocol.ReplicaStarting)
		get, put := s.start("GET", "/stuck", ""), s.start("PUT", "/stuck", "")
		s.set(0, protocol.ReplicaUnready)
		time.Sleep(2 * StartWait)
		if len(get) > 0 {
			t.Fatal("a request left the only replica that might answer it")
		}
		s.set(1, protocol.ReplicaReady)
		want(t, <-get, "200 1")
		want(t, s.get("/")+s.get("/"), "11")
		if len(put) > 0 {
			t.Error("a write was repeated, although its replica may still apply it")
		}
	})
}

func TestDrainingReplicaFinishesItsRequests(t *testing.T) {
	withService(t, 2, numbered, func(t *testing.T, s *fakeService) {
		slow := s.start("POST", "/slow", "")
		s.set(1, protocol.ReplicaStarting)
		want(t, s.get("/"), "0")
		s.set(1, protocol.ReplicaReady)
		s.set(0, protocol.ReplicaDraining)
		if _, open := s.servers[0].count(); open != 1 {
			t.Errorf("%d connections are open, for one request", open)
		}
		want(t, s.get("/")+s.get("/"), "11")
		want(t, <-slow, "200 0")
	})
}

func TestRequestsWaitForAStart(t *testing.T) {
	withService(t, 1, numbered, func(t *testing.T, s *fakeService) {
		want(t, s.get("/"), "0")
		s.set(0, protocol.ReplicaStarting)
		began := time.Now()
		want(t, s.get("/"), "meshnode: no replica")
		if waited := time.Since(began); waited != StartWait {
			t.Errorf("the request waited for %v", waited)
		}

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := s.pool.Dial(ctx, fakeJob, 0); !errors.Is(err, api.ErrPortClosed) {
			t.Errorf("a dial failed with %v", err)
		}

		answer := make(chan string)
		go func() {
			response, err := s.client.Get("http://a/")
			if err == nil {
				defer response.Body.Close()
				answer <- response.Status
			}
			close(answer)
		}()
		s.wantDemand(1)
		s.set(0, protocol.ReplicaReady)
		want(t, <-answer, "200")
	})
}

func TestPoolForgetsServices(t *testing.T) {
	withService(t, 1, numbered, func(t *testing.T, s *fakeService) {
		if _, err := s.pool.Dial(t.Context(), fakeJob, 81); !errors.Is(err, api.ErrInput) {
			t.Errorf("a dial of another port failed with %v", err)
		}
		conn := s.connect("")
		time.Sleep(2 * keptFor)
		inUse := s.pool.Has(fakeJob)
		_ = conn.Close()
		time.Sleep(2 * keptFor)
		if !inUse || s.pool.Has(fakeJob) {
			t.Error("the pool must keep a service exactly while it is in use")
		}
		close(s.ended)
		s.set(0, protocol.ReplicaDraining)
		if _, err := s.pool.Dial(t.Context(), fakeJob, 0); !errors.Is(err, api.ErrEnded) {
			t.Errorf("a dial after the end failed with %v", err)
		}
	})
}

// expect reads until text has arrived.
func expect(t *testing.T, in *bufio.Reader, text string) {
	t.Helper()
	for got := ""; !strings.Contains(got, text); {
		line, err := in.ReadString('\n')
		if got += line; err != nil && !strings.Contains(got, text) {
			t.Fatalf("got %q and %v, want %q", got, err, text)
		}
	}
}

func TestBodiesStreamBothWays(t *testing.T) {
	echo := func(_ int, w http.ResponseWriter, r *http.Request) {
		control := http.NewResponseController(w)
		_ = control.EnableFullDuplex()
		for lines := bufio.NewScanner(r.Body); lines.Scan(); _ = control.Flush() {
			fmt.Fprintln(w, "data:", lines.Text())
		}
	}
	withService(t, 1, echo, func(t *testing.T, s *fakeService) {
		conn := s.connect("POST / HTTP/1.1\r\nHost: a\r\nExpect: 100-continue\r\nTransfer-Encoding: chunked\r\n\r\n")
		in := bufio.NewReader(conn)
		expect(t, in, "100 Continue\r\n\r\n")
		for _, word := range []string{"one", "two"} {
			fmt.Fprintf(conn, "4\r\n%s\n\r\n", word)
			expect(t, in, "data: "+word)
		}
		fmt.Fprint(conn, "0\r\n\r\n")
		expect(t, in, "0\r\n\r\n")
	})
}

func TestPipelinedRequests(t *testing.T) {
	withService(t, 2, numbered, func(t *testing.T, s *fakeService) {
		in := bufio.NewReader(s.connect("GET /slow HTTP/1.1\r\nHost: a\r\n\r\n" +
			"POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n2\r\na\n\r\n0\r\n\r\n" + "nonsense\r\n\r\n"))
		expect(t, in, "\r\n0HTTP/1.1 200 OK")
		expect(t, in, "\r\n1a\n")
		expect(t, in, "400 Bad Request")
	})
}

func TestWebSocket(t *testing.T) {
	upgrade := func(_ int, w http.ResponseWriter, _ *http.Request) {
		conn, in, _ := http.NewResponseController(w).Hijack()
		defer conn.Close()
		fmt.Fprint(conn, "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\n\r\nhello\n")
		_, _ = io.Copy(conn, in.Reader)
	}
	withService(t, 1, upgrade, func(t *testing.T, s *fakeService) {
		conn := s.connect("GET / HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\nearly\n")
		in := bufio.NewReader(conn)
		expect(t, in, "hello\nearly\n")
		time.Sleep(time.Hour)
		fmt.Fprintln(conn, "late")
		expect(t, in, "late")
		s.wantDemand(1)
		_ = conn.Close()
		s.wantDemand(0)
	})
}

func TestReplicaLearnsThatItsClientHasGone(t *testing.T) {
	for _, request := range []string{
		"GET /stuck HTTP/1.1\r\nHost: a\r\n\r\n",
		"POST /stuck HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n",
		"POST /stuck HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n1\r\n",
	} {
		withService(t, 2, numbered, func(t *testing.T, s *fakeService) {
			conn := s.connect(request)
			s.wantDemand(1)
			_ = conn.Close()
			time.Sleep(watchAfter)
			synctest.Wait()
			s.wantDemand(0)
			if repeated, _ := s.servers[1].count(); repeated > 0 {
				t.Errorf("%q was repeated for nobody", request)
			}
		})
	}
}

func TestNoClientGetsAnothersAnswer(t *testing.T) {
	const (
		empty = "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n"
		stray = "HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nstray"
		late  = maxIdleTime / 2
	)
	for name, c := range map[string]struct {
		request, answer string
		strayAfter      time.Duration
	}{
		"second answer":         {"GET /raw HTTP/1.1\r\nHost: a\r\n\r\n", empty, 0},
		"second after a stream": {"GET /raw HTTP/1.1\r\nHost: a\r\n\r\n", "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n", 0},
		"body for HEAD":         {"HEAD /raw HTTP/1.1\r\nHost: a\r\n\r\n", empty, late},
		"body for 304":          {"GET /raw HTTP/1.1\r\nHost: a\r\n\r\n", "HTTP/1.1 304 Same\r\nContent-Length: 43\r\n\r\n", late},
		"body of GET":           {"GET /raw HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\n\r\nx", empty, late},
		"refused body":          {"POST /raw HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\n\r\nx", "HTTP/1.1 404 No\r\nContent-Length: 0\r\n\r\n", late},
	} {
		careless := func(replica int, w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/raw" {
				numbered(replica, w, r)
				return
			}
			conn, in, _ := http.NewResponseController(w).Hijack()
			go func() { _, _ = io.Copy(io.Discard, in.Reader) }()
			fmt.Fprint(conn, c.answer)
			time.Sleep(c.strayAfter)
			fmt.Fprint(conn, stray)
		}
		t.Run(name, func(t *testing.T) {
			withService(t, 1, careless, func(t *testing.T, s *fakeService) {
				expect(t, bufio.NewReader(s.connect(c.request)), c.answer)
				synctest.Wait()
				want(t, <-s.start("POST", "/", "own"), "200 0own")
				time.Sleep(late)
			})
		})
	}
}

func TestClientLeavesAfterAnEarlyAnswerHasBegun(t *testing.T) {
	silent := func(_ int, w http.ResponseWriter, r *http.Request) {
		control := http.NewResponseController(w)
		_ = control.EnableFullDuplex()
		_ = control.Flush()
		_, _ = io.Copy(io.Discard, r.Body)
		<-r.Context().Done()
	}
	for _, body := range []string{"1\r\n", "0\r\n\r\n"} {
		withService(t, 1, silent, func(t *testing.T, s *fakeService) {
			conn := s.connect("POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n")
			expect(t, bufio.NewReader(conn), "\r\n\r\n")
			fmt.Fprint(conn, body)
			_ = conn.Close()
			time.Sleep(watchAfter)
			s.wantDemand(0)
		})
	}
}
