//go:build e2e

package cluster

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"reflect"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/protocol"
)

// TestReleasedMethods checks that each method requests its route, with a server that fails with the request.
func TestReleasedMethods(t *testing.T) {
	dir := t.TempDir()
	server, err := localapi.Listen(dir, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		route.Fail(w, r, errors.New(r.URL.RequestURI()))
	}), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- server.Run(ctx) }()
	defer func() {
		cancel()
		if err := errors.Join(<-done, server.Close()); err != nil {
			t.Error(err)
		}
	}()
	conn, err := localapi.Dial(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()

	c, id := &Client{conn}, protocol.NewCID(protocol.CodecRaw, nil)
	arguments := map[reflect.Type]any{
		reflect.TypeFor[context.Context](): ctx, reflect.TypeFor[protocol.CID](): id, reflect.TypeFor[string](): "x",
		reflect.TypeFor[int](): 1, reflect.TypeFor[io.Reader](): strings.NewReader(""), reflect.TypeFor[io.Writer](): io.Discard,
	}
	for receiver, methods := range map[any]map[string]string{
		c: {
			"Admitted": "members", "RemoveMember": "members/remove", "Invitations": "invitations", "Revoke": "invitations/revoke",
			"Meet": "peers", "Short": "short", "Drain": "drain", "Undrain": "undrain", "Pause": "pause", "Resume": "resume",
			"AddFor": "add", "ExportCAR": "files/ID/car", "ImportCAR": "car", "Pin": "pin", "Unpin": "unpin", "Pins": "pins",
			"Collect": "collect", "Scrub": "scrub", "Check": "check", "IPFS": "ipfs", "ConnectIPFS": "ipfs/connect",
			"PublishIPFS": "ipfs/publish", "UnpublishIPFS": "ipfs/unpublish", "PublishedIPFS": "ipfs/published",
			"FetchIPFS": "ipfs/fetch", "Secrets": "secrets", "SetSecret": "secrets/set", "RemoveSecret": "secrets/remove",
			"RecentJobs": "jobs?limit=1", "Watch": "jobs/ID/done?fetch=false&stage=x", "Stop": "jobs/ID/stop",
		},
		c.Tree(): {"Walk": "fs/stat"},
		c.Batch(): {
			"Commands": "jobs/ID/commands", "FollowOutput": "jobs/ID/output", "Retry": "jobs/ID/retry",
			"Task": "jobs/ID/task?task=x", "TaskInput": "jobs/ID/task/input?task=x",
		},
	} {
		for name, path := range methods {
			method := reflect.ValueOf(receiver).MethodByName(name)
			var in []reflect.Value
			for parameter := range method.Type().Ins() {
				if v, ok := arguments[parameter]; ok {
					in = append(in, reflect.ValueOf(v))
				} else {
					in = append(in, reflect.Zero(parameter))
				}
			}
			out := method.Call(in)
			err, _ := out[len(out)-1].Interface().(error)
			if want := "/v1/" + strings.Replace(path, "ID", id.String(), 1); err == nil || err.Error() != want {
				t.Errorf("%s requested %v, want %s", name, err, want)
			}
		}
	}
}
