package task

import (
	"context"
	"io"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

const MaxSpool = maxSpool

func (r *Runner) Store() storage.Putter { return r.cfg.Store }

func OpsRevision(stage *protocol.Stage) []byte { return (&assignment{stage: stage}).opsRevision() }

// Upload stores what write writes, as the output of a task.
func Upload(ctx context.Context, store storage.Putter, write func(io.Writer)) (protocol.CID, int64, error) {
	up := &upload{ctx: ctx, put: &inlinePutter{Putter: store}}
	defer up.close()
	write(up)
	return up.result()
}

// ReadShuffleIndex returns an input of a task as a shuffle, and the parts that the task would read of it.
func ReadShuffleIndex(ctx context.Context, get storage.Getter, w Work, in protocol.Input) (file protocol.CID, part func(int) protocol.Partition, err error) {
	r := &inputs{assignment: new(Runner).assign(w), get: &Tracker{Getter: get}}
	doc, err := r.document(ctx, in)
	if err != nil {
		return "", nil, err
	}
	return doc.File, func(p int) protocol.Partition { return pieceOf(in, doc, p).part }, nil
}

const MaxCounterLine = maxCounterLine
