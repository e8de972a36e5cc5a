package assign

import (
	"context"
	"fmt"
	"time"

	"github.com/meshnode/meshnode/bench/internal/cluster"
	"github.com/meshnode/meshnode/bench/internal/squares"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/testnet"
)

// program returns the program of the nodes that run as separate processes without --bin.
func program() *cluster.Program {
	return &cluster.Program{Name: "assign", Config: node.Config{Funcs: squares.Funcs(cluster.Sleep)}}
}

// config returns the configuration of a mesh of this shape, whose tasks spend their time in delay.
func (s shape) config(delay squares.Delay) cluster.Config {
	if s.processes {
		return cluster.Config{Nodes: s.nodes, Program: program()}
	}
	cfg := cluster.Config{Nodes: s.nodes, Testnet: &testnet.Config{Funcs: squares.Funcs(delay)}}
	for i := range s.large {
		large := node.Config{Name: fmt.Sprint("large-", i), Slots: largeSlots, Funcs: squares.Funcs(delay)}
		cfg.Others = append(cfg.Others, large)
	}
	if s.stutter {
		cfg.Others = append(cfg.Others, node.Config{Name: "stutter", Slots: 1, Funcs: squares.Funcs(stuttering(delay))})
	}
	return cfg
}

// spin keeps one core busy.
func spin(ctx context.Context, length time.Duration) error {
	for began := time.Now(); time.Since(began) < length && ctx.Err() == nil; {
	}
	return context.Cause(ctx)
}

// stuttering wraps a delay so that it makes progress only between stalls.
func stuttering(delay squares.Delay) squares.Delay {
	return func(ctx context.Context, length time.Duration) (err error) {
		for err == nil && length > 0 {
			if phase := time.Duration(time.Now().UnixNano()) % stallEvery; phase < stallFor {
				err = cluster.Sleep(ctx, stallFor-phase)
			} else {
				part := min(length, stallEvery-phase)
				err, length = delay(ctx, part), length-part
			}
		}
		return err
	}
}
