//go:build e2e

package main_test

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// versionServer answers with its argument and an ID of its process. A request for a path that ends with that ID kills it.
const versionServer = `import http.server, os, sys, uuid
name = f"{sys.argv[1]} {uuid.uuid4()}".encode()
class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    def do_GET(self):
        if self.path.endswith(name.decode().split()[1]):
            os._exit(1)
        self.send_response(200)
        self.send_header("Content-Length", str(len(name)))
        self.end_headers()
        self.wfile.write(name)
    def log_message(self, *args):
        pass
http.server.ThreadingHTTPServer(("127.0.0.1", int(os.environ["PORT"])), Handler).serve_forever()
`

// serviceMesh is a laptop that submits, and a worker that keeps a forward to the laptop's service open.
type serviceMesh struct {
	t              *testing.T
	laptop, worker *process
	dir            string
	standing       string // the address of the worker's forward
}

func TestService(t *testing.T) {
	needsSandbox(t)
	needs.Tools(t, "python3")
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil || ln.Close() != nil {
		t.Fatal(err)
	}
	m := newMachine(t)
	s := serviceMesh{t: t, laptop: m.start("laptop"), dir: t.TempDir(), standing: ln.Addr().String()}
	s.worker = m.start("worker", "--sandbox", "--slots", "5", "--join", s.laptop.invite(), "--forward", "laptop/web "+s.standing+":8123")
	m.meets(s.laptop, s.worker)
	write(t, filepath.Join(s.dir, "web.py"), versionServer)

	s.laptop.expect(s.dir, 1, `no running service named "web"`, s.submission("one", "--update")...)
	first := s.laptop.expect(s.dir, 0, " forward ", s.submission("one")...)
	forward, address, _ := s.laptop.forward("web", "0:8123")
	s.balancesAndRepeats(address)
	s.isReachedInOtherWays()
	s.startsWithAForward(m.unstarted("entrance"))
	s.outlastsCanceledUpdates(first)
	if os.Getenv("MESHNODE_TEST_LONG") != "" {
		s.followsOnlyAWorkingUpdate(first, address)
		s.startsFromZero(address)
	}
	s.laptop.must("job", "cancel", "web")
	wantExit(t, forward, 0)
}

func (s serviceMesh) submission(version string, flags ...string) []string {
	args := []string{"submit", "--name", "web", "--replicas", "2", "--port", "8123", "--ready", "/", "--share", "worker"}
	return append(append(args, flags...), "web.py", version)
}

// get returns the answer to a request that must succeed.
func (s serviceMesh) get(address, path string) string {
	s.t.Helper()
	response, err := (&http.Client{Timeout: waitTimeout}).Get("http://" + address + path)
	if err != nil {
		s.t.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		s.t.Fatalf("got %s, %q and %v", response.Status, body, err)
	}
	return string(body)
}

func (s serviceMesh) balancesAndRepeats(address string) {
	one := s.get(address, "/") // it waits for the start
	eventually(s.t, "both replicas answer on one connection", func() bool { return s.get(address, "/") != one })
	s.laptop.shows("2/2 ready", "job", "ls")
	for range 2 { // one of these reaches the replica that it kills
		if got := s.get(address, "/exit/"+strings.Fields(one)[1]); got == one {
			s.t.Errorf("%q should have exited", got)
		}
	}
	s.laptop.shows("last exit", "job", "status", "web")
}

func (s serviceMesh) isReachedInOtherWays() {
	wantText(s.t, "a replica's port", s.laptop.expect(s.dir, 0, "", "ssh", "web", "echo $PORT"), "8123")
	s.laptop.fails(1, "9000:8123", "forward", "web", "9000")

	const dial = `import meshnode
with meshnode.dial("web") as connection:
    connection.sendall(b"GET / HTTP/1.0\r\n\r\n")
    print(connection.makefile().read())`
	python := exec.Command("python3", "-B", "-c", dial)
	python.Env = append(os.Environ(), "PYTHONPATH=../../python", "MESHNODE_DIR="+s.laptop.home)
	if out, err := python.CombinedOutput(); err != nil || !strings.Contains(string(out), "\none ") {
		s.t.Errorf("dial: %v\n%s", err, out)
	}

	eventually(s.t, "the worker opens its forward", func() bool {
		conn, err := net.Dial("tcp", s.standing)
		return err == nil && conn.Close() == nil
	})
	s.wantVersion(s.standing, "one")
}

// startsWithAForward checks what status and start say about a standing forward.
func (s serviceMesh) startsWithAForward(p *process) {
	s.worker.shows("listening on "+s.standing, "status")
	p.fails(1, "another local port in --forward", "start", "--detach", onLoopback, "--forward", "web "+s.standing+":8123")

	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil || ln.Close() != nil {
		s.t.Fatal(err)
	}
	address := ln.Addr().String()
	banner := p.must("start", "--detach", onLoopback, "--forward", "web "+address+":8123")
	p.must("stop")
	if !strings.Contains(banner, address+":8123: closed for now") {
		s.t.Errorf("the banner does not say that the forward has no job:\n%s", banner)
	}
}

// outlastsCanceledUpdates submits two updates that never listen, and cancels them by name.
func (s serviceMesh) outlastsCanceledUpdates(first string) {
	for range 2 {
		s.laptop.expect(s.dir, 0, first+" keeps serving", "submit", "--name", "web", "--update", "--replicas", "1", "--port", "8123",
			"--ready", "/", "--share", "worker", "--", "sleep 600")
	}
	if os.Getenv("MESHNODE_TEST_LONG") != "" {
		s.laptop.shows("does not listen on $PORT", "job", "logs", "web")
	}
	cleanup := s.laptop.expect(s.dir, 0, "", "submit", "--after-any", "web", "--", "true")
	for range 2 {
		s.laptop.expect(s.dir, 0, "job cancel "+first, "job", "cancel", "web")
	}
	eventually(s.t, "the cleanup waits for the version that serves", func() bool {
		return strings.Contains(s.laptop.jobStatus(cleanup).Waiting, first)
	})
	wantText(s.t, "the job that the name means", s.laptop.jobStatus("web").Job.String(), first)
}

func (s serviceMesh) wantVersion(address, version string) {
	s.t.Helper()
	if got := s.get(address, "/"); !strings.HasPrefix(got, version+" ") {
		s.t.Fatalf("got %q, want version %s", got, version)
	}
}

// awaitVersion sends requests, none of which may fail, until a job has been replaced by a version.
func (s serviceMesh) awaitVersion(old, address, version string) {
	eventually(s.t, "the update takes over", func() bool {
		isNew := strings.HasPrefix(s.get(address, "/"), version) && strings.HasPrefix(s.get(s.standing, "/"), version)
		return isNew && s.laptop.jobStatus(old).State.Ended()
	})
}

func (s serviceMesh) followsOnlyAWorkingUpdate(first, address string) {
	foreign := s.worker.expect(s.dir, 0, "", s.submission("foreign", "--replicas", "1", "--share", "all")...)
	s.worker.shows("1 of 1 ready", "job", "status", foreign)
	s.worker.expect(s.dir, 1, "refused", s.submission("foreign", "--name", "laptop/web", "--update")...)
	for range 4 {
		s.wantVersion(address, "one")
		s.wantVersion(s.standing, "one")
	}
	s.worker.must("job", "cancel", foreign)

	broken := s.laptop.expect(s.dir, 0, "keeps serving", "submit", "--name", "web", "--update", "--replicas", "1", "--port", "8123",
		"--ready", "/", "--share", "worker", "--", "echo no such $((6*7)); exit 3")
	s.laptop.shows("crash loop", "job", "ls")
	s.laptop.shows("no such 42", "job", "status", broken)
	s.wantVersion(address, "one")

	s.laptop.expect(s.dir, 0, "", s.submission("two", "--update")...)
	s.awaitVersion(first, address, "two")
	s.laptop.expect(s.dir, 0, "was replaced", "job", "wait", first)
	s.laptop.shows("replaced by", "job", "status", first)
}

func (s serviceMesh) startsFromZero(address string) {
	old := fmt.Sprint(s.laptop.jobStatus("web").Job)
	s.laptop.expect(s.dir, 0, "", s.submission("three", "--update", "--replicas", "0-2", "--idle", "1s")...)
	s.awaitVersion(old, address, "three")
	s.laptop.shows("idle", "job", "ls")
	eventually(s.t, "the last replica ends", func() bool { return len(s.laptop.jobStatus("web").Service.Replicas) == 0 })
	s.laptop.fails(255, "is idle", "ssh", "web", "true")
	s.wantVersion(address, "three")
}

func TestServiceFlagsAreChecked(t *testing.T) {
	p := newMachine(t).unstarted("a")
	for flags, complaint := range map[string]string{
		"--replicas 0":                        "from 1 to 256",
		"--replicas 3-2":                      "such as 0-4",
		"--replicas 2":                        "needs --port",
		"--update":                            "needs --replicas",
		"--port 80 --sticky":                  "--sticky applies",
		"--replicas 2 --port 80 --ready ok":   "such as /health",
		"--replicas 2 --port 80 --array 1-2":  "combined with --array",
		"--replicas 2 --port 80 --return out": "returns no files",
		"--replicas 2 --port 80 --idle 1m":    "need a range",
	} {
		p.fails(2, complaint, strings.Fields("submit "+flags+" -- true")...)
	}
	p.fails(2, "LOCAL:PORT", "start", "--forward", "web 8080")
}

func TestAdminTakesOverFromRemovedMember(t *testing.T) {
	needsSandbox(t)
	needs.Tools(t, "python3")
	m := newMachine(t)
	admin := m.start("admin")
	invitation := strings.Fields(admin.must("invite", "--roles", "work,store,submit"))
	worker := m.start("worker", "--sandbox", "--slots", "5", "--join", invitation[len(invitation)-1])
	ada := m.start("ada", "--join", admin.invite())
	m.meets(admin, worker, ada)
	s := serviceMesh{t: t, dir: t.TempDir()}
	write(t, filepath.Join(s.dir, "web.py"), versionServer)
	update := func(version string) []string { return s.submission(version, "--update", "--name", "ada/web") }

	first := strings.TrimSpace(ada.expect(s.dir, 0, "", s.submission("one")...))
	ada.expect(s.dir, 0, "", "submit", "--name", "nightly", "--cron", "@monthly", "--", "true")
	ada.expect(s.dir, 0, "", "submit", "--name", "web", "--wait", "--", "true") // it must not hide the service
	_, address, _ := worker.forward("ada/web", "0:8123")
	s.wantVersion(address, "one")
	admin.expect(s.dir, 1, "once its submitter is removed", update("two")...)

	ada.interrupt()
	advice := admin.must("member", "remove", "ada")
	if !strings.Contains(advice, `take over its service "web"`) || strings.Contains(advice, `service "nightly"`) {
		t.Errorf("the advice after the removal:\n%s", advice)
	}
	admin.shows("ada (removed)", "job", "ls")
	admin.fails(1, `ada has no job named "api"`, "job", "status", "ada/api")
	admin.expect(s.dir, 1, "MEMBER/NAME", s.submission("two", "--update")...)
	worker.expect(s.dir, 1, "an admin can", update("two")...)
	second := strings.TrimSpace(admin.expect(s.dir, 0, "", update("two")...))
	admin.shows(first, "job", "ls", "--state", "replaced")
	eventually(t, "the forward follows", func() bool { return strings.HasPrefix(s.get(address, "/"), "two ") })
	if mine := admin.must("job", "ls", "--mine", "--since", "1h"); !strings.Contains(mine, second) || strings.Contains(mine, "nightly") {
		t.Errorf("the admin's jobs:\n%s", mine)
	}

	// The name outlasts the first version, and follows further updates.
	admin.must("job", "rm", first)
	_, address, _ = worker.forward("ada/web", "0:8123")
	s.wantVersion(address, "two")
	third := strings.TrimSpace(admin.expect(s.dir, 0, "", s.submission("three", "--update")...))
	worker.shows(`"job": "`+third, "job", "status", "ada/web", "--json")
	admin.expect(s.dir, 0, "again with --share", "submit", "--update", "--name", "web", "--replicas", "1", "--port", "8123", "web.py", "four")

	worker.fails(1, "admin", "job", "cancel", "ada/nightly")
	admin.must("job", "cancel", "ada/nightly")
}
