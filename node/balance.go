package node

import (
	"context"
	"errors"
	"fmt"
	"net"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/job/access/balance"
	"github.com/meshnode/meshnode/internal/job/service/watch"
)

// ForwardService balances the connections of a listener over the ready replicas of a service, and follows its
// updates. The job is named as in a TaskRef. Note receives lines for the user, must not block, and may be nil.
//
// It closes the listener, and returns ErrEnded once the service has ended. It also fails with ErrUnknownJob
// and ErrNoAccess.
func (n *Node) ForwardService(ctx context.Context, job string, listener net.Listener, note func(text string)) error {
	if listener == nil {
		return fmt.Errorf("%w: the listener must not be nil", ErrInput)
	}
	_, err := whileRunning(ctx, n, func(ctx context.Context) (none struct{}, err error) {
		service, err := n.watchService(ctx, job)
		if err != nil {
			return none, errors.Join(err, listener.Close())
		}
		return none, balance.New(service, note).Forward(ctx, listener)
	})
	return err
}

func (n *Node) watchService(ctx context.Context, job string) (balance.Service, error) {
	w, err := n.watcher.Open(ctx, job)
	return watchedService{w}, err
}

// watchedService implements balance.Service.
type watchedService struct{ *watch.Watch }

func (s watchedService) Dial(ctx context.Context, r api.Replica) (balance.Conn, error) {
	return s.Watch.Dial(ctx, r)
}
