package mesh

import (
	"fmt"
	"io/fs"
	"net"

	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/meshnode/meshnode/internal/core/net/mesh/auth"
	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
	"github.com/meshnode/meshnode/protocol"
)

// CheckRestart returns the error with which New would refuse cfg or the files in its directory, where a node is
// running. It also refuses the token of another mesh, because the wait for an admission may never end.
func CheckRestart(cfg Config) error {
	cfg = cfg.withDefaults()
	if err := cfg.validate(); err != nil {
		return err
	}

	// The node must keep its key and its mesh. With HasBootstrap, LoadIdentity founds no other.
	dir, now := datadir.Dir(cfg.Dir), cfg.Clock()
	if key, err := dir.LoadKey(datadir.IdentityFile); key == nil && err == nil {
		return dir.Damaged(datadir.IdentityFile, fs.ErrNotExist, "it is missing")
	}
	id, err := auth.LoadIdentity(dir, auth.IdentityConfig{HasBootstrap: true}, now)
	if err != nil {
		return err
	}
	if err := auth.NewRoster(id.Mesh, cfg.Seen).Load(dir, now, id.ID); err != nil {
		return err
	}

	if cfg.Join == "" {
		return nil
	}
	token, err := protocol.ParseToken(cfg.Join)
	if err != nil {
		return fmt.Errorf("joining: %w", err)
	}
	if token.Mesh != id.Mesh {
		return fmt.Errorf("joining: the token is for the mesh %s, and a restart cannot leave the mesh %s", token.Mesh, id.Mesh)
	}
	return nil
}

// Reserve listens on an element of Config.Listen, and fails as Run would. The caller must close the result before Run.
func Reserve(text string) (net.Listener, error) {
	addr, err := parseListen(text)
	if err != nil {
		return nil, err
	}
	family, hostPort, err := manet.DialArgs(addr)
	if err != nil {
		return nil, listenError(addr, err)
	}
	ln, err := net.Listen(family, hostPort)
	if err != nil {
		return nil, listenError(addr, err)
	}
	return ln, nil
}
