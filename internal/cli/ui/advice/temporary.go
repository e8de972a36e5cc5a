package advice

import (
	"errors"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/node/config"
	"github.com/meshnode/meshnode/internal/core/net/mesh"
	"github.com/meshnode/meshnode/internal/server/localapi"
)

// StartNode is the command that gives a user a lasting node in place of a temporary one.
const StartNode = "meshnode start --detach --allow-exec"

// nodeCommand matches advice to run a command that needs the node.
var nodeCommand = regexp.MustCompile(`meshnode (--dir |job |peer |add |put |fs |secret |gc|df|status|doctor|mount)`)

// NoNodeForJob adds a hint if err says that no node is running, for a command that could have used a
// temporary one.
func NoNodeForJob(home config.Home, err error) error {
	var none *localapi.NotRunningError
	if home.Temporary != "" || !errors.As(err, &none) || mesh.RemovalOf(none.Dir) != nil {
		return err
	}
	return cause.WithHint(err, "start one with: "+home.Command()+" start; add --sandbox or --allow-exec for native commands\n"+
		"a temporary node is used only without --dir and "+localapi.DirVariable+", and until the first start")
}

// temporaryHint adapts the hint for err to a temporary node, which is gone with its jobs by the time the
// user reads the hint.
func temporaryHint(err error, hint string) string {
	switch {
	case errors.As(err, new(*clierr.SignalError)) && hint != "":
		return "the temporary node is gone with its job; to keep jobs running, start a lasting one with: " + StartNode
	case errors.Is(err, api.ErrDiskFull):
		return "set TMPDIR to a directory on a disk with room for several times the input"
	case errors.Is(err, syscall.ENOSPC):
		return "free some space, or set TMPDIR to a directory on a larger disk"
	case IsDisconnected(err):
		return "the temporary node has exited, and its job with it; run the command again"
	case !nodeCommand.MatchString(hint):
		return hint
	}
	parts := slices.DeleteFunc(strings.Split(hint, "; "), nodeCommand.MatchString)
	return strings.Join(append(parts, "the temporary node is gone with its jobs and logs; start a lasting one with: "+StartNode), "; ")
}
