// Command webservice accepts events over HTTP and delivers them to a webhook, even if that is down for days. Run it on
// three machines. The first prints the token for the others.
//
//	webservice -dir DIR -webhook URL [-join TOKEN]
//
//	curl -d 'paid' localhost:8080/events/order-17    # answers at once, with the delivery's path
//	curl other-machine:8080/deliveries/ID            # any machine knows the outcome, even if the first has died
//	curl localhost:8080/failures
//	curl -X POST localhost:8080/deliveries/ID/retry
//	curl localhost:8080/metrics
//
// The routes have no authentication, so serve them only to a network that you trust.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/node/call"
	"github.com/meshnode/meshnode/node/lite"
)

// gracePeriod bounds a graceful stop. Keep it below the time after which the supervisor kills the process.
const gracePeriod = 25 * time.Second

func main() {
	var cfg lite.Config
	flag.StringVar(&cfg.Dir, "dir", "", "the node's directory")
	flag.StringVar(&cfg.Join, "join", "", "the token that the first machine has printed")
	address := flag.String("http", ":8080", "the address of the HTTP server")
	webhook := flag.String("webhook", "", "the URL that receives the events")
	flag.Parse()
	if cfg.Dir == "" || *webhook == "" {
		log.Fatal("usage: webservice -dir DIR -webhook URL [-http HOST:PORT] [-join TOKEN]")
	}

	listener, err := net.Listen("tcp", *address)
	if err != nil {
		log.Fatal(err)
	}
	s := newService(*webhook, &http.Client{CheckRedirect: noRedirects})
	n, err := s.start(cfg)
	if err != nil {
		log.Fatal(err)
	}
	if cfg.Join == "" && len(n.Peers()) == 1 {
		printToken(n)
	}
	if err := s.serve(n, listener); err != nil {
		log.Fatal(err)
	}
}

// noRedirects keeps the client from turning a POST into a GET, which would drop the event.
func noRedirects(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }

func printToken(n *lite.Node) {
	token, err := n.Invite(api.InviteOptions{Nodes: 2})
	if err != nil {
		log.Printf("inviting other machines: %v", err)
		return
	}
	fmt.Println("on two other machines, add: -join", token)
}

// start starts the node. Its context is not that of a signal, which would stop the node without waiting for its calls.
func (s *service) start(cfg lite.Config) (*lite.Node, error) {
	cfg.Funcs = call.Funcs(s.deliver, s.digest)
	cfg.Majority = true
	return lite.Start(context.Background(), cfg)
}

// serve runs the service until a signal arrives or a part of it fails. It then stops the server and the node.
func (s *service) serve(n *lite.Node, listener net.Listener) error {
	running, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	server := &http.Server{Handler: s.routes(n), ReadTimeout: requestTimeout}
	served := make(chan error, 1)
	go func() { served <- server.Serve(listener) }()
	go s.scheduleDigests(running, n, time.Hour)

	var serveErr error
	select {
	case <-running.Done():
	case <-n.Ended(): // Shutdown returns the reason
	case serveErr = <-served:
	}
	stop() // a second signal kills the process

	ctx, cancel := context.WithTimeout(context.Background(), gracePeriod)
	defer cancel()
	httpErr := server.Shutdown(ctx) // first, because the handlers need the node
	nodeErr := n.Shutdown(ctx)
	return errors.Join(serveErr, httpErr, nodeErr)
}
