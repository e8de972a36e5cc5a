// Package socket makes a node that is embedded in a Go program available to the command line.
// Commands such as status, peer ls, job ls and doctor then work with meshnode --dir DIR, where DIR
// is the node's Config.Dir.
//
// Its only name is [Serve].
//
//	n, err := node.Start(ctx, node.Config{Dir: dir})
//	if err != nil {
//		log.Fatal(err)
//	}
//	defer n.Close()
//	if err := socket.Serve(ctx, n); err != nil {
//		log.Print(err)
//	}
//
// Serve listens on a Unix socket in that directory, which only the program's user and root can
// access. They have the rights of the node's owner, and can for example invite peers, run jobs and
// drain the node. Serve may be called from any goroutine, but only once per node.
//
// Python programs can use the socket too. To write the files that their tasks return, they may start the
// program with the single argument _receive, which this package handles before main runs.
package socket

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/meshnode/meshnode/internal/server/nodeapi"
	"github.com/meshnode/meshnode/node"
)

// Serve serves the command line until ctx ends or the node stops, and then returns nil. It returns
// node.ErrInUse if another server is using the node's directory.
func Serve(ctx context.Context, n *node.Node) error { return ServeLogging(ctx, n, nil) }

// ServeLogging is like Serve, and logs the errors of individual requests.
func ServeLogging(ctx context.Context, n *node.Node, log *slog.Logger) error {
	server, err := nodeapi.Listen(n, n.Status().Dir, log)
	if err != nil {
		return fmt.Errorf("serving the command line: %w", err)
	}
	_ = offerExecutable(n.Status().Dir) // without it, a Python program asks for the meshnode command
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-n.Ended():
			cancel()
		case <-ctx.Done():
		}
	}()
	return errors.Join(server.Run(ctx), server.Close())
}
