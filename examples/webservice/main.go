// Command webservice hands slow work to a mesh. Run it on three machines. The first prints the command for the others.
//
//	curl -d 'some text' localhost:8080/reports/order-17    # answers at once, with the report's path
//	curl other-machine:8080/reports/ID                     # any machine has the report, even if the first has died
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/node/call"
)

const maxText = 1 << 20

// Report is the result of the slow work.
type Report struct{ Words int }

var analyze = call.Define("analyze@1", func(ctx context.Context, text string) (Report, error) {
	if text == "" {
		return Report{}, call.Permanent(errors.New("the text is empty"))
	}
	select {
	case <-time.After(2 * time.Second):
		return Report{Words: len(strings.Fields(text))}, nil
	case <-ctx.Done():
		return Report{}, ctx.Err()
	}
})

func routes(n *node.Node) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("POST /reports/{order}", func(w http.ResponseWriter, r *http.Request) {
		text, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxText))
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		job, err := analyze.Submit(r.Context(), n, string(text), call.Key(r.PathValue("order")), call.Tries(10))
		if err != nil { // the key makes it safe for the client to try again, here or elsewhere
			http.Error(w, err.Error(), statusOf(err))
			return
		}
		w.WriteHeader(http.StatusAccepted)
		fmt.Fprintf(w, "/reports/%s\n", job.ID)
	})
	mux.HandleFunc("GET /reports/{id}", func(w http.ResponseWriter, r *http.Request) {
		report, err := analyze.Job(n, r.PathValue("id")).Wait(r.Context())
		if err != nil {
			http.Error(w, err.Error(), statusOf(err))
			return
		}
		fmt.Fprintf(w, "%d words\n", report.Words)
	})
	return mux
}

func statusOf(err error) int {
	switch {
	case errors.Is(err, node.ErrUnknownJob):
		return http.StatusNotFound
	case errors.Is(err, node.ErrInput):
		return http.StatusBadRequest
	case errors.Is(err, node.ErrJobFailed):
		return http.StatusUnprocessableEntity
	}
	return http.StatusServiceUnavailable
}

func main() {
	if len(os.Args) < 3 || len(os.Args) > 4 {
		log.Fatal("usage: webservice FOLDER HOST:PORT [TOKEN]")
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := serve(ctx, os.Args[1], os.Args[2], append(os.Args, "")[3]); err != nil {
		log.Fatal(err)
	}
}

func serve(ctx context.Context, dir, address, token string) error {
	n, err := node.Start(ctx, node.Config{Dir: dir, Join: token, Funcs: call.Funcs(analyze)})
	if err != nil {
		return err
	}
	defer n.Close()
	if token == "" && len(n.Peers()) == 1 {
		if token, err = n.Invite(node.InviteOptions{Nodes: 2}); err != nil {
			return err
		}
		fmt.Println("on two other machines: go run ./examples/webservice FOLDER HOST:PORT", token)
	}

	server := &http.Server{Addr: address, Handler: routes(n), ReadHeaderTimeout: time.Minute}
	context.AfterFunc(ctx, func() { _ = server.Close() }) // the mesh keeps the calls
	if err := server.ListenAndServe(); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}
