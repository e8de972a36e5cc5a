// Package diagnose runs the checks behind meshnode doctor and meshnode check. It asks the node if
// one is running, and otherwise inspects its directory.
//
// The functions are safe for concurrent use.
package diagnose

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/cli/node/config"
	"github.com/meshnode/meshnode/internal/cli/node/daemon"
	"github.com/meshnode/meshnode/internal/cli/ui/advice"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/node"
)

// CheckStore asks the node to check its store, or checks the directory directly if no node is
// running.
func CheckStore(ctx context.Context, home config.Home, rate int64, progress node.Progress) (node.Checked, error) {
	dir, err := home.Path()
	if err != nil {
		return node.Checked{}, err
	}
	c, err := localapi.Dial(dir)
	if err == nil {
		defer c.Close()
		return route.Check.Call(ctx, c, route.Rate{Rate: rate}, progress)
	}
	if none := new(localapi.NotRunningError); !errors.As(err, &none) {
		return node.Checked{}, err
	}
	done, err := node.CheckDir(ctx, dir, rate, progress)
	switch {
	case ctx.Err() != nil:
		err = context.Cause(ctx)
	case errors.Is(err, fs.ErrNotExist):
		err = cause.WithHint(err, "set the node's directory with --dir")
	}
	return done, err
}

// treeProblem returns an error if the check of the tree left a problem or did not finish.
func treeProblem(home config.Home, tree *node.TreeCheck) error {
	switch {
	case tree == nil:
		return nil
	case tree.Error != "":
		return cause.WithHint(errors.New("the check of the shared tree did not finish: "+tree.Error),
			"start the offline nodes (see: "+home.Command()+" peer ls) and check again, on a node with the submit role")
	case len(tree.Missing) > 0:
		return cause.WithHint(fmt.Errorf("no live node has the content of %s", quantity.Count(len(tree.Missing), "file")),
			"start the offline nodes (see: "+home.Command()+" peer ls) and check again; or store a file again with: "+
				home.Command()+" put --force FILE PATH; or remove it")
	}
	return nil
}

// IsBackup reports whether the chosen directory is a backup.
func IsBackup(home config.Home) bool {
	dir, err := home.Path()
	return err == nil && datadir.IsBackup(dir)
}

// RemainingDamage returns an error with a hint if the check left any damage.
func RemainingDamage(home config.Home, done node.Checked) error {
	lost := len(done.Damaged) - len(done.Repaired)
	switch {
	case len(done.Lost)+lost == 0:
		return treeProblem(home, done.Tree)
	case done.Stopped && IsBackup(home):
		return cause.WithHint(errors.New("this backup has damaged or missing blocks"), "run meshnode backup again on the original node, which replaces them")
	case done.Stopped:
		return cause.WithHint(errors.New("this node has damaged or missing blocks"),
			"start the node so that it fetches them from other nodes, then run: "+home.Command()+" check")
	case len(done.Lost) == 0:
		return cause.WithHint(fmt.Errorf("%s could not be fetched from another node; no content on this node needs them",
			quantity.Count(lost, "damaged block")), "check this machine's disk")
	}
	return cause.WithHint(fmt.Errorf("no live node has the missing blocks of %s", render.Roots(len(done.Lost))),
		"start the offline nodes ("+home.Command()+" peer ls) and check again; or add the original file again, "+
			"which writes only the missing blocks; or remove it with: "+home.Command()+" unpin CID, or fs rm PATH")
}

// Findings asks the node for its findings, or inspects its directory if it does not respond.
func Findings(ctx context.Context, home config.Home) ([]node.Finding, error) {
	dir, err := home.Path()
	if err != nil {
		return nil, err
	}
	c, err := localapi.Dial(dir)
	if err == nil {
		defer c.Close()
		var found []node.Finding
		if found, err = c.Checkup(ctx); err == nil {
			return found, nil
		}
	}
	switch {
	case ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case errors.As(err, new(*localapi.NotRunningError)), errors.Is(err, localapi.ErrGone):
		found := node.CheckupDir(ctx, dir)
		if silent, ok := errors.AsType[*localapi.SilentError](err); ok && len(found) > 0 { // the first finding describes the process
			found[0].Text, found[0].Hint = silent.Error(), advice.Unresponsive(silent)
		}
		if waiting, ok := errors.AsType[*cause.HintError](daemon.ExplainJoining(err)); ok && len(found) > 0 {
			found[0].Text, found[0].Hint = waiting.Error(), waiting.Hint
		}
		return found, context.Cause(ctx)
	}
	return nil, err
}
