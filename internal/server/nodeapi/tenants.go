package nodeapi

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/feature/sandbox/tenant"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// tenants serves the confined commands of a node.
type tenants struct {
	node    *node.Node
	dir     string                 // the node's directory
	owner   *http.ServeMux         // the whole API
	members func() []api.Admission // the node's Admitted

	onlyForwards bool // the node has no sandbox, and the commands are scripts in images
}

// handler returns the API for the commands of t. A route belongs here only if it takes no path on this
// machine, and does nothing that the commands' submitter could not do on its own node.
func (h tenants) handler(t tenant.Tenant) http.Handler {
	mux := http.NewServeMux()
	// allow opens routes to t whenever check returns nil.
	allow := func(next *http.ServeMux, check func() error, routes ...route.Route) {
		for _, allowed := range routes {
			mux.HandleFunc(allowed.Pattern, func(w http.ResponseWriter, r *http.Request) {
				err := check()
				if _, pattern := next.Handler(r); pattern != allowed.Pattern { // a wildcard must not open a more specific route
					err = errors.New(r.Method + " " + r.URL.Path)
				}
				if err != nil {
					route.Fail(w, r, fmt.Errorf("%w: %w", route.ErrSandboxed, err))
					return
				}
				next.ServeHTTP(w, r)
			})
		}
	}
	has := func(role string) func() error { return func() error { return t.Check(h.members(), role) } }
	allow(h.owner, has(""), accessRoutes...)
	if h.onlyForwards {
		return asTenant(mux, t)
	}

	// A pipe leads only to a program that was given its random name.
	allow(h.owner, func() error { return nil },
		route.Cat.Route, route.Size.Route, route.ExportFileSet.Route, route.CacheFiles.Route, route.GetCached.Route,
		route.OfferPipe.Route, route.JoinPipe.Route)
	allow(h.owner, has(""),
		route.Stat.Route, route.List.Route, route.Select.Route, route.Read.Route, route.Window.Route, route.FileSet.Route, route.JobStatus.Route)
	allow(h.owner, has(protocol.SpaceMemo.Writer()), route.PutCached.Route)
	allow(h.owner, has(protocol.SpaceFiles.Writer()),
		route.Write.Route, route.Mkdir.Route, route.SetAttributes.Route, route.Remove.Route, route.Copy.Route, route.Rename.Route)

	retain := http.NewServeMux()
	route.Retain.Handle(retain, func(ctx context.Context, q api.Retention) error {
		// A tenant must not release what the owner or another tenant retains.
		sum := sha256.Sum256([]byte(t.Name + "\x00" + q.Holder))
		q.Holder = hex.EncodeToString(sum[:16])
		return h.node.Leases().Retain(ctx, q)
	})
	allow(retain, has(""), route.Retain.Route)

	registers := http.NewServeMux()
	handleRegisters(registers, h.node.Registers(), func(id string) (err error) {
		for name := range strings.SplitSeq(t.Name, "/") {
			member, _ := peer.Decode(name) // a digest is no member, and is refused
			err = cmp.Or(err, h.node.Registers().Check(id, member))
		}
		return err
	})
	allow(registers, has(""), route.ReadRegister.Route, route.SwapRegister.Route, route.DeleteRegister.Route)

	route.Status.Handle(mux, local(func() api.Status {
		st := h.node.Status()
		return api.Status{ID: st.ID, Name: st.Name, Version: st.Version}
	}))
	handleCalls(mux, h.node, h.decodeSpec)
	return asTenant(mux, t)
}

// asTenant marks the requests to mux as those of t's commands, and refuses the routes that mux lacks.
func asTenant(mux *http.ServeMux, t tenant.Tenant) http.Handler {
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		route.Fail(w, r, fmt.Errorf("%w: %s %s", route.ErrSandboxed, r.Method, r.URL.Path))
	})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mux.ServeHTTP(w, r.WithContext(tenant.NewContext(r.Context(), t)))
	})
}

// tenantSpec is the open frame of a confined command. It lists the permitted fields, so that a new
// field of node.CallSpec is closed to confined commands until it is added here.
type tenantSpec struct {
	Name     string            `json:"name"`
	Listed   bool              `json:"listed"`
	Command  string            `json:"command"`
	Contents map[string][]byte `json:"contents"` // replaces Files
	Workers  int               `json:"workers"`
	Once     bool              `json:"once"`
	Process  bool              `json:"process"`
	Require  []string          `json:"require"`
	Node     string            `json:"node"`
	Here     bool              `json:"here"`
	Inside   string            `json:"inside"`
	Reserve  protocol.Require  `json:"reserve"`

	// These would be the owner's, so they are refused.
	Files   map[string]string `json:"files"`
	Secrets []string          `json:"secrets"`
}

// decodeSpec is the specDecoder for confined commands.
func (h tenants) decodeSpec(_ *http.Request, body []byte) (spec node.CallSpec, cleanUp func(), err error) {
	var t tenantSpec
	switch err := json.Unmarshal(body, &t); {
	case err != nil:
		return spec, nil, fmt.Errorf("%w: decoding the open frame: %w", node.ErrInput, err)
	case len(t.Files) > 0:
		return spec, nil, fmt.Errorf("%w: it names files on the node; send their contents instead", route.ErrSandboxed)
	case len(t.Secrets) > 0:
		return spec, nil, fmt.Errorf("%w: it names secrets of the node's owner", route.ErrSandboxed)
	case len(t.Contents) > protocol.MaxFiles:
		return spec, nil, fmt.Errorf("%w: the worker has %d files, but the limit is %d", node.ErrInput, len(t.Contents), protocol.MaxFiles)
	}
	spec = node.CallSpec{
		Name: t.Name, Command: t.Command, Files: map[string]string{}, Workers: t.Workers, Once: t.Once, Process: t.Process,
		Require: t.Require, Node: t.Node, Here: t.Here, Inside: t.Inside, Listed: t.Listed, Reserve: t.Reserve,
	}
	cleanUp = func() {
		for _, path := range spec.Files {
			_ = os.Remove(path) // the node clears the directory when it starts
		}
	}
	for name, content := range t.Contents {
		f, err := os.CreateTemp(filepath.Join(h.dir, "tmp"), "worker-")
		if err == nil {
			spec.Files[name] = f.Name()
			_, err = f.Write(content)
			err = errors.Join(err, f.Close())
		}
		if err != nil {
			cleanUp()
			return spec, nil, fmt.Errorf("storing the worker's files: %w", err)
		}
	}
	return spec, cleanUp, nil
}
