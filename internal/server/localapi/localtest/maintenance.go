package localtest

import (
	"context"
	"time"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// Collect reports that it removed two blocks.
func (n *Node) Collect(ctx context.Context, o node.CollectOptions) (node.Collected, error) {
	if err := n.enter(ctx, "Collect"); err != nil {
		return node.Collected{}, err
	}
	done := node.Collected{Blocks: 2, Bytes: 3 << 20, Kept: 40}
	if !o.All {
		done.Waiting = 1
	} else if o.DryRun {
		done.JobBytes = 5 << 20
	}
	return done, nil
}

// Scrub reports two damaged blocks, of which one was repaired.
func (n *Node) Scrub(ctx context.Context, _ int64, report func(done int64)) (node.Scrubbed, error) {
	damaged := []protocol.CID{}
	for _, text := range []string{"a", "b"} {
		damaged = append(damaged, protocol.NewCID(protocol.CodecRaw, []byte(text)))
		report(int64(len(damaged)))
	}
	if err := n.enter(ctx, "Scrub"); err != nil {
		return node.Scrubbed{}, err
	}
	return node.Scrubbed{Blocks: 42, Bytes: 5 << 20, Damaged: damaged, Repaired: damaged[:1]}, nil
}

// Check reports one repaired file and one lost file.
func (n *Node) Check(ctx context.Context, _ int64, progress node.Progress) (node.Checked, error) {
	progress(5<<20, 5<<20)
	if err := n.enter(ctx, "Check"); err != nil {
		return node.Checked{}, err
	}
	damaged := []protocol.CID{protocol.NewCID(protocol.CodecRaw, []byte("a"))}
	return node.Checked{
		Scrubbed: node.Scrubbed{Blocks: 42, Bytes: 5 << 20, Damaged: damaged, Repaired: damaged},
		Mended:   []node.Lack{{CID: damaged[0], For: "/data/a", Missing: 2}},
		Lost:     []node.Lack{{CID: damaged[0], For: "/data/b", Missing: 1}},
	}, nil
}

// PinFor accepts any root and reports a pin by this node.
func (n *Node) PinFor(ctx context.Context, root protocol.CID, copies int, keep time.Duration) (node.Pin, error) {
	if err := n.enter(ctx, "Pin"); err != nil {
		return node.Pin{}, err
	}
	p := node.Pin{CID: root, Copies: max(copies, 1), By: n.State.ID}
	if keep != 0 {
		p.Until = time.Unix(0, 0).Add(keep)
	}
	return p, nil
}

// Unpin always reports that the root is not pinned.
func (n *Node) Unpin(ctx context.Context, _ protocol.CID) error {
	if err := n.enter(ctx, "Unpin"); err != nil {
		return err
	}
	return node.ErrNotPinned
}

// Pins returns a manual pin and the pin of a path.
func (n *Node) Pins(ctx context.Context, _ protocol.CID) ([]node.Pin, error) {
	if err := n.enter(ctx, "Pins"); err != nil {
		return nil, err
	}
	c := protocol.NewCID(protocol.CodecRaw, nil)
	return []node.Pin{{CID: c, Copies: 3, By: n.State.ID}, {CID: c, Path: "/data/empty", Copies: 2, By: n.State.ID}}, nil
}

// Find reports this node as the holder of any file that was added.
func (n *Node) Find(ctx context.Context, c protocol.CID) ([]node.Holder, error) {
	if err := n.enter(ctx, "Find"); err != nil {
		return nil, err
	}
	if _, err := n.file(c); err != nil {
		return nil, err
	}
	return []node.Holder{{ID: n.State.ID, Region: "default", Whole: true}}, nil
}
