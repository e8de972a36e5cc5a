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
	Token   string // embed a node that joins the mesh of this token from "meshnode invite"
}

// Flags defines the flags -mesh and -join, which set the result.
func Flags() *Choice {
	var c Choice
	flag.BoolVar(&c.Running, "mesh", false, "run on the mesh of this machine's node")
	flag.StringVar(&c.Token, "join", "", "run on the mesh of this invitation `token`, without a node on this machine")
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
	case c.Token != "": // the node has no Funcs, so jobs ship this program to the other members
		return embed(ctx, 1, node.Config{Join: c.Token}, f)
	}
	return embed(ctx, 3, node.Config{Listen: []string{"/ip4/127.0.0.1/tcp/0"}, Funcs: dataset.Funcs()}, f)
}

// embed starts count nodes of one mesh, and calls f with the last one.
func embed(ctx context.Context, count int, cfg node.Config, f func(*dataset.Mesh) error) (err error) {
	dir, err := os.MkdirTemp("", "meshnode-example-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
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
	return f(dataset.Embedded(last))
}
