// Package nodes finds or starts the mesh on which an example runs. It keeps no state.
package nodes

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/node/dataset"
)

// Choice selects a mesh. The zero value selects three nodes in this process.
type Choice struct {
	Running bool   // use the node that "meshnode start" runs on this machine
	Token   string // let the three nodes join the mesh of this token from "meshnode invite"
}

// Flags defines the flags -mesh and -join, which set the result.
func Flags() *Choice {
	var c Choice
	flag.BoolVar(&c.Running, "mesh", false, "run on the mesh of this machine's node")
	flag.StringVar(&c.Token, "join", "", "invitation `token` of the mesh to join")
	return &c
}

// Run calls f with the chosen mesh, and closes any nodes that it started when f returns.
func (c *Choice) Run(ctx context.Context, f func(*dataset.Mesh) error) error {
	switch {
	case c.Running && c.Token != "":
		return errors.New("-mesh and -join cannot be combined")
	case c.Running:
		mesh, err := dataset.Connect("")
		if err != nil {
			return err
		}
		defer mesh.Close()
		return f(mesh)
	}
	return Run(ctx, 3, c.Token, dataset.Funcs(), func(n *node.Node) error { return f(dataset.Embedded(n)) })
}

// Run starts count nodes with the given functions, calls f with the last one, and closes them all
// when f returns. The nodes join the mesh of a token from "meshnode invite", or form their own mesh
// if the token is empty.
func Run(ctx context.Context, count int, token string, funcs map[string]node.Func, f func(*node.Node) error) (err error) {
	dir, err := os.MkdirTemp("", "meshnode-example-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	cfg := node.Config{Join: token, Funcs: funcs} // it listens on all interfaces, so that other members can connect
	if token == "" {
		cfg.Listen = []string{"/ip4/127.0.0.1/tcp/0"}
	}
	var last *node.Node
	for i := range count {
		if i > 0 {
			if cfg.Join, err = last.Invite(node.InviteOptions{}); err != nil {
				return err
			}
		}
		cfg.Dir = filepath.Join(dir, fmt.Sprint(i))
		if last, err = node.Start(ctx, cfg); err != nil {
			return err
		}
		defer func(n *node.Node) { err = errors.Join(err, n.Close()) }(last)
	}
	return f(last)
}
