package service

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/node/config"
	"github.com/meshnode/meshnode/internal/cli/node/daemon"
	"github.com/meshnode/meshnode/internal/feature/doctor/checkup"
	"github.com/meshnode/meshnode/node"
)

// readyPoll is how often Install checks whether the node is up.
const readyPoll = 50 * time.Millisecond

// Install installs or replaces the service, starts it, and waits up to timeout for its node. If that
// fails, a service that is new is removed again, so that its manager does not keep restarting it.
//
// Join, unless it is nil, is called while the node is stopped, before anything is installed.
func (s *Service) Install(ctx context.Context, c Command, timeout time.Duration, join func() error) error {
	text, err := s.Definition(c)
	if err != nil {
		return err
	}
	old, err := Find(s.host, s.dir)
	if err != nil {
		return err
	}
	if old != nil && old.System != s.System {
		return cause.WithHint(fmt.Errorf("this node is already installed as %s", old), "remove that first with: meshnode service uninstall")
	}
	if err := s.stopOwnNode(ctx); err != nil {
		return err
	}
	if join != nil {
		if err := join(); err != nil {
			return err
		}
	}
	// The node records its errors in the directory, and launchd opens the log there.
	if err := errors.Join(os.MkdirAll(s.dir, 0o700), checkup.ClearLastError(s.dir)); err != nil {
		return fmt.Errorf("preparing the node's directory: %w", err)
	}
	if err := s.writeFile(ctx, text); err != nil {
		return fmt.Errorf("writing %s: %w", s.File, err)
	}
	if err = s.manager.start(ctx, s); err == nil {
		err = s.awaitReady(ctx, timeout)
	}
	if err != nil && old == nil {
		if cleanup := context.WithoutCancel(ctx); s.Uninstall(cleanup) != nil {
			_ = s.removeFile(cleanup) // the manager is unreachable, which err already says
		}
	}
	return err
}

// stopOwnNode stops the node if this service runs it, and fails if anything else does.
func (s *Service) stopOwnNode(ctx context.Context) error {
	p, err := daemon.Running(s.dir)
	home := config.Home{Dir: s.dir}
	switch {
	case err != nil:
		return err
	case p != nil && p.Supervisor != nil && p.Supervisor.Name == s.Name:
		_, err := daemon.Stop(ctx, home)
		return err
	case p != nil || answers(home):
		return cause.WithHint(fmt.Errorf("%w: %s", node.ErrInUse, s.dir), "stop it first, so that the service can start it: meshnode stop")
	}
	return nil
}

func answers(home config.Home) bool {
	c, err := home.Dial()
	return err == nil && c.Close() == nil
}

// awaitReady waits until the node answers, or has recorded why it cannot start.
func (s *Service) awaitReady(ctx context.Context, timeout time.Duration) error {
	for began := time.Now(); !answers(config.Home{Dir: s.dir}); {
		if last := checkup.LoadLastError(s.dir); last != nil {
			return cause.WithHint(errors.New("the node failed to start: "+last.Text), last.Hint)
		}
		if removed := node.RemovalOf(s.dir); removed != nil {
			return clierr.WithStatus(removed, clierr.StatusRemoved)
		}
		if time.Since(began) >= timeout {
			return cause.WithHint(fmt.Errorf("the node was not ready within %v", timeout), "see its log with: "+s.LogCommand())
		}
		if !lifetime.Sleep(ctx, readyPoll) {
			return context.Cause(ctx)
		}
	}
	return nil
}
