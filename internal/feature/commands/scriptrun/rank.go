package scriptrun

import (
	"context"

	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/protocol"
)

// Rank runs a script together with its runs on other nodes; see protocol.Ranks.
type Rank interface {
	// Run takes the place of s.Start for each attempt, and returns like a subprocess.Runner.
	Run(ctx context.Context, s Prepared) (subprocess.Report, error)
}

// Prepared is a script whose files and checkpoint are on this node.
type Prepared struct {
	Run        subprocess.Run
	Start      subprocess.Runner // runs it in its sandbox
	Checkpoint protocol.CID      // the one that was restored, if any
	Saver      task.Checkpointer // has restored it, and saves later ones
	Note       func(string)      // adds a line to the task's log and to its live streams
}

type rankKey struct{}

type rankValue struct {
	rank        Rank
	checkpoints task.Checkpoints
}

// WithRank returns a context in which a Rank runs each attempt of a script. Unless checkpoints is nil, it takes the
// place of Runner.Checkpoints. The task is then part of another node's, and the Rank must make its report.
func WithRank(ctx context.Context, rank Rank, checkpoints task.Checkpoints) context.Context {
	return context.WithValue(ctx, rankKey{}, rankValue{rank, checkpoints})
}

// RankOf returns the arguments of WithRank, or nil.
func RankOf(ctx context.Context) (Rank, task.Checkpoints) {
	v, _ := ctx.Value(rankKey{}).(rankValue)
	return v.rank, v.checkpoints
}

// rankHook lets the task's Rank, if it has one, decide when and how the script starts.
func rankHook(_ context.Context, s *scriptRun) (cleanup func(), err error) {
	if s.rank == nil {
		return nil, nil
	}

	start := s.start
	s.start = func(ctx context.Context, r subprocess.Run) (subprocess.Report, error) {
		return s.rank.Run(ctx, Prepared{Run: r, Start: start, Checkpoint: s.saver.Root(), Saver: s.saver, Note: s.note})
	}
	return nil, nil
}
