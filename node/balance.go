package node

import (
	"context"
	"fmt"
	"net"

	"github.com/meshnode/meshnode/internal/feature/access/caller"
	"github.com/meshnode/meshnode/internal/feature/services/balance"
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
	defer listener.Close()
	_, err := asCaller(ctx, n, func(ctx context.Context, c *caller.Caller) (none struct{}, err error) {
		service, err := c.Watch(ctx, job)
		if err != nil {
			return none, err
		}
		return none, balance.New(service, note).Forward(ctx, listener)
	})
	return err
}
