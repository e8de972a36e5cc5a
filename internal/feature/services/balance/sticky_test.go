package balance

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/cookiejar"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/job/service"
	"github.com/meshnode/meshnode/internal/feature/access/sshclient"
	"github.com/meshnode/meshnode/protocol"
)

func withStickyService(t *testing.T, replicas int, h handler, test func(*testing.T, *fakeService)) {
	withService(t, replicas, h, func(t *testing.T, s *fakeService) {
		s.view.Sticky = true
		test(t, s)
	})
}

// newBrowser makes get use an empty jar for cookies.
func (s *fakeService) newBrowser() { s.client.Jar, _ = cookiejar.New(nil) }

// wantOneReplica returns the replica that answers several requests.
func wantOneReplica(t *testing.T, ask func() string) string {
	t.Helper()
	first := ask()
	for range 4 {
		want(t, ask(), first)
	}
	return first
}

func (s *fakeService) getRoot() string { return s.get("/") }

// withCookie sends a request, and returns the body and the cookie that the response sets.
func (s *fakeService) withCookie(cookie string) (body, set string) {
	conn := s.connect("GET / HTTP/1.1\r\nHost: a\r\nCookie: a=b\r\ncookie: c=d; " + cookie + "; e\r\n\r\n")
	defer conn.Close()
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		s.t.Fatal(err)
	}
	defer response.Body.Close()
	all, _ := io.ReadAll(response.Body)
	set, _, _ = strings.Cut(response.Header.Get("Set-Cookie"), ";")
	return string(all), set
}

func TestACookieKeepsAClientWithItsReplica(t *testing.T) {
	withStickyService(t, 2, numbered, func(t *testing.T, s *fakeService) {
		for _, replica := range []string{"0", "1", "0"} {
			s.newBrowser()
			want(t, wantOneReplica(t, s.getRoot), replica)
		}

		s.set(0, protocol.ReplicaLate)
		want(t, s.get("/slow"), "0")
		if made, _ := s.servers[1].count(); made != 1 {
			t.Error("a request was hedged to a replica without its session")
		}

		for _, state := range []protocol.ReplicaState{protocol.ReplicaUnready, protocol.ReplicaReady} {
			s.set(0, state)
			want(t, wantOneReplica(t, s.getRoot), "1")
		}
		_ = s.servers[1].Close()
		want(t, wantOneReplica(t, s.getRoot), "0")
	})
}

func TestAClientWaitsForItsSilentNode(t *testing.T) {
	for then, replica := range map[protocol.ReplicaState]string{protocol.ReplicaReady: "0", protocol.ReplicaUnready: "1"} {
		withStickyService(t, 2, numbered, func(t *testing.T, s *fakeService) {
			_, cookie := s.withCookie("")
			s.set(0, service.Unreachable)
			want(t, wantOneReplica(t, s.getRoot), "1") // new clients do not wait

			time.AfterFunc(6*time.Second, func() {
				s.change(func(v *api.ServiceView) { v.Replicas[0].State = then })
			})
			body, _ := s.withCookie(cookie)
			want(t, body, replica)
		})
	}
}

func TestAClientMovesAloneAndDoesNotReturn(t *testing.T) {
	withStickyService(t, 2, numbered, func(t *testing.T, s *fakeService) {
		s.set(1, protocol.ReplicaStarting)
		_, active := s.withCookie("")
		_, idle := s.withCookie("")
		s.set(1, protocol.ReplicaReady)

		for _, state := range []protocol.ReplicaState{protocol.ReplicaUnready, protocol.ReplicaReady} {
			s.set(0, state)
			body, _ := s.withCookie(active)
			want(t, body, "1")
		}
		body, _ := s.withCookie(idle)
		want(t, body, "0")
	})
}

func TestAnOutdatedCookieLeadsToOneReplica(t *testing.T) {
	const replicas = 8
	withStickyService(t, replicas, numbered, func(t *testing.T, s *fakeService) {
		_, cookie := s.withCookie("")
		if _, again := s.withCookie(cookie); cookie == "" || again != "" {
			t.Fatalf("the responses set %q and %q", cookie, again)
		}
		s.change(func(v *api.ServiceView) {
			v.Job = "update"
			for i := range v.Replicas {
				v.Replicas[i].Job = v.Job
				v.Replicas[i].State = protocol.ReplicaStarting
			}
		})
		for i := range replicas {
			s.set(i, protocol.ReplicaReady)
			body, _ := s.withCookie(cookie)
			want(t, body, "0")
		}
	})
}

func TestServicesOfOneNameShareACookie(t *testing.T) {
	var cookie string
	served := map[protocol.CID]string{}
	for _, job := range slices.Repeat([]protocol.CID{"one", "two", "three"}, 4) {
		withStickyService(t, 8, numbered, func(t *testing.T, s *fakeService) { // a balancer that remembers nothing
			for i := range s.view.Replicas {
				s.view.Replicas[i].Job = job
			}
			body, set := s.withCookie(cookie)
			want(t, body, served[job])
			served[job] = body
			cookie = set
		})
	}
}

func TestABadCookieIsReplaced(t *testing.T) {
	withStickyService(t, 1, numbered, func(t *testing.T, s *fakeService) {
		_, good := s.withCookie("")
		good = good[:strings.LastIndex(good, "-")]
		name, _, _ := strings.Cut(good, "=")
		for value, kept := range map[string]int{"": 0, "<b>": 0, "1.x y": 1, strings.Repeat("1.", 999): maxCookieTags - 1} {
			if _, set := s.withCookie(name + "=" + value); !strings.HasPrefix(set, good+strings.Repeat(".1", kept)+"-") {
				t.Errorf("%.20q became %q", value, set)
			}
		}
	})
}

func TestAWebSocketFollowsTheCookie(t *testing.T) {
	upgrade := func(replica int, w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/socket" {
			conn, _, _ := http.NewResponseController(w).Hijack()
			fmt.Fprintf(conn, "HTTP/1.1 101 Switching Protocols\r\n\r\nreplica %d\n", replica)
			_ = conn.Close()
		}
	}
	withStickyService(t, 2, upgrade, func(t *testing.T, s *fakeService) {
		const request = "GET /socket HTTP/1.1\r\nHost: a\r\nUpgrade: websocket\r\n"
		_, cookie := s.withCookie("")
		expect(t, bufio.NewReader(s.connect(request+"Cookie: "+cookie+"\r\n\r\n")), "Protocols\r\n\r\nreplica 0")
		expect(t, bufio.NewReader(s.connect(request+"\r\n")), "SameSite=Lax\r\n\r\nreplica 1")
	})
}

// addressed is a connection from another machine.
type addressed struct {
	net.Conn
	from net.TCPAddr
}

func (a addressed) RemoteAddr() net.Addr { return &a.from }

func TestWithoutACheckTheAddressDecides(t *testing.T) {
	withStickyService(t, 2, numbered, func(t *testing.T, s *fakeService) {
		s.view.Check = ""
		wantOneReplica(t, func() string { return <-s.start("GET", "/", "") })

		served := map[string]bool{}
		for host := range byte(16) {
			from := net.TCPAddr{IP: net.IPv4(192, 0, 2, host)}
			replica := wantOneReplica(t, func() string {
				from.Port++
				near, far := sshclient.Pipe()
				go s.pool.entries[fakeJob].Serve(t.Context(), addressed{far, from})
				fmt.Fprint(near, "GET / HTTP/1.0\r\n\r\n")
				answer, _ := io.ReadAll(near)
				return string(answer)
			})
			served[replica] = true
		}
		if len(served) != 2 {
			t.Errorf("16 machines got the answers %v", served)
		}
	})
}
