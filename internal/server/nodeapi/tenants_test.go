package nodeapi

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/feature/sandbox/tenant"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// members returns members with different rights.
func members() []node.Admission {
	return []node.Admission{
		{ID: "submitter", Roles: []string{protocol.RoleSubmit}},
		{ID: "worker", Roles: []string{protocol.RoleWork}},
		{ID: "removed", Removed: &node.Removal{}},
	}
}

// duplexRecorder accepts the full-duplex mode that uploads ask for.
type duplexRecorder struct{ *httptest.ResponseRecorder }

func (duplexRecorder) EnableFullDuplex() error { return nil }

func TestTenantsHaveTheirSubmittersRightsInTheTree(t *testing.T) {
	n := runNode(t)
	s := tenants{node: n, owner: Handler(n, t.TempDir(), slog.New(slog.DiscardHandler)), members: members}
	writes := [][2]string{
		{"mkdir", `{"path": "/d", "all": true}`},
		{"write?info=" + url.QueryEscape(`{"path": "/d/a"}`), "text"},
		{"set", `{"path": "/d/a", "mode": 384}`},
		{"copy", `{"path": "/d/a", "to": "/d/b"}`},
		{"rename", `{"path": "/d/b", "to": "/d/c"}`},
		{"remove", `{"path": "/d/c"}`},
	}
	reads := [][2]string{{"stat", `{"path": "/d/a"}`}, {"list", `{"path": "/d"}`}, {"retain", `{"holder": "h", "full": true}`}}
	local := [][2]string{{"put", `{"path": "/d/e", "to": "` + t.TempDir() + `"}`}, {"get", `{"path": "/d", "to": "` + t.TempDir() + `/d"}`}}
	for _, c := range []struct {
		name        string
		tenant      tenant.Tenant
		write, read bool
	}{
		{"a submitter", tenant.Of("submitter", false), true, true},
		{"a member without the role", tenant.Of("worker", true), false, true},
		{"a nested pool of another node", tenant.Of("submitter", false).Via("worker"), false, true},
		{"a nested pool of a node that may submit", tenant.Of("submitter", false).Via("submitter"), true, true},
		{"a nested pool that a node attributes to itself", tenant.Of("worker", false).Via("submitter"), false, true},
		{"a nested pool of a removed member", tenant.Of("removed", false).Via("submitter").Via("worker"), false, false},
		{"a removed member", tenant.Of("removed", false), false, false},
	} {
		expect := func(requests [][2]string, allowed bool) {
			for _, q := range requests {
				w := duplexRecorder{httptest.NewRecorder()}
				s.handler(c.tenant).ServeHTTP(w, httptest.NewRequest(http.MethodPost, "/v1/fs/"+q[0], strings.NewReader(q[1])))
				body := w.Body.String()
				if allowed && strings.Contains(body, `"error"`) || !allowed && !strings.Contains(body, `"code":"sandboxed"`) {
					t.Errorf("%s, %s: got %s; want allowed = %t", c.name, q[0], body, allowed)
				}
			}
		}
		expect(writes, c.write)
		expect(reads, c.read)
		expect(local, false)
	}
}

// TestTenantsReachOnlyTheirRoutes requests every route of the table. A new route is closed to confined
// commands until it is listed here.
func TestTenantsReachOnlyTheirRoutes(t *testing.T) {
	open := []route.Route{
		route.Status.Route, route.Cat.Route, route.Size.Route, route.GetCached.Route, route.PutCached.Route,
		route.Calls.Route, route.OfferPipe.Route, route.JoinPipe.Route, route.Retain.Route, route.CacheFiles.Route,
		route.Stat.Route, route.List.Route, route.Read.Route, route.Write.Route, route.Mkdir.Route,
		route.SetAttributes.Route, route.Remove.Route, route.Copy.Route, route.Rename.Route,
		route.Select.Route, route.FileSet.Route, route.ExportFileSet.Route, route.Window.Route,
		route.JobStatus.Route, route.ReadRegister.Route, route.SwapRegister.Route, route.DeleteRegister.Route,
		route.FindTask.Route, route.OpenSSH.Route, route.DialPort.Route, route.Forward.Route,
	}
	n := runNode(t)
	owner := Handler(n, t.TempDir(), slog.New(slog.DiscardHandler))
	const shadowing = "GET /v1/cache/private" // the wildcard of route.GetCached matches it too
	owner.HandleFunc(shadowing, func(http.ResponseWriter, *http.Request) {})
	confined := tenants{node: n, owner: owner, members: n.Admitted}.handler(tenant.Of(n.ID(), false))
	gone, cancel := context.WithCancel(t.Context())
	cancel() // the response to an upload stays open until its client has gone
	for _, pattern := range append(declaredPatterns(t), shadowing) {
		method, path, _ := strings.Cut(pattern, " ")
		w := duplexRecorder{httptest.NewRecorder()}
		r := httptest.NewRequestWithContext(gone, method, strings.NewReplacer("{", "", "}", "").Replace(path), nil)
		r.Header.Set(route.HeaderJob, protocol.JobID([]byte("job")).String())
		confined.ServeHTTP(w, r)
		want := slices.ContainsFunc(open, func(r route.Route) bool { return r.Pattern == pattern })
		if got := !strings.Contains(w.Body.String(), `"code":"sandboxed"`); got != want {
			t.Errorf("%s: got %s; want allowed = %t", pattern, w.Body, want)
		}
	}
}

func TestTenantsUseOnlyTheirSubmittersRegisters(t *testing.T) {
	n := runNode(t)
	id, err := n.Registers().Create(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	s := tenants{node: n, owner: Handler(n, t.TempDir(), slog.New(slog.DiscardHandler)), members: members}
	for who, allowed := range map[tenant.Tenant]bool{
		tenant.Of(n.ID(), false):                  true,
		tenant.Of("submitter", false):             false,
		tenant.Of(n.ID(), false).Via("submitter"): false,
		tenant.Of("submitter", false).Via(n.ID()): false,
	} {
		w := httptest.NewRecorder()
		s.handler(who).ServeHTTP(w, httptest.NewRequest(http.MethodPost, "/v1/registers/read", strings.NewReader(`{"id": "`+id+`"}`)))
		if (w.Code == http.StatusOK) != allowed {
			t.Errorf("%s: got %s; want allowed = %t", who.Name, w.Body, allowed)
		}
	}
}
