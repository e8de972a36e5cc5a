package pythonenv

import (
	"context"
	"fmt"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/filetree"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/cli/args/input"
	"github.com/meshnode/meshnode/internal/cli/node/envtree"
	"github.com/meshnode/meshnode/internal/cli/ui/progress"
	"github.com/meshnode/meshnode/internal/frontend/localset"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// announced is the size from which sending takes long enough to say so.
	announced = 16 << 20
	// maxNamed limits the files that a warning names.
	maxNamed = 10
)

// storeTree stores the selected files, and names those that cannot travel.
func (s *sender) storeTree(ctx context.Context, selection envtree.Selection) ([]protocol.CID, error) {
	listing, err := envtree.Scan(selection)
	if err != nil {
		return nil, err
	}
	if omitted := listing.Omitted; len(omitted) > 0 {
		if len(omitted) > maxNamed {
			omitted = append(omitted[:maxNamed:maxNamed], fmt.Sprintf("and %d more", len(omitted)-maxNamed))
		}
		s.warnf("these parts of the environment %s are not sent: %s", selection.Root, termtext.Printable(strings.Join(omitted, ", ")))
	}
	if len(listing.Cleaned) > 0 {
		s.warnf("these parts of the environment %s are sent without the credentials in their URLs or variables: %s",
			selection.Root, termtext.Printable(quantity.JoinUpTo(listing.Cleaned, ", ", maxNamed)))
	}
	return s.store(ctx, listing, selection.Root, selection.Temporary)
}

// store stores a listing on the local node, which keeps it until ctx is done. Title names it for the user, and
// selects its index unless the files are temporary.
func (s *sender) store(ctx context.Context, listing *envtree.Listing, title string, temporary bool) (sets []protocol.CID, err error) {
	bar := &uploadBar{show: progress.Uploads(s.stderr, "storing the environment")}
	for _, part := range listing.Parts {
		bar.later += part.Size()
	}
	defer bar.show(0, 0)
	size := bar.later

	files := &localset.Sender{NoLogs: true, Node: input.NewFileSet(ctx, s.node, bar.report)}
	if !temporary {
		files.Index = filetree.OpenIndex("environment " + title)
		defer files.Index.Save()
	}
	files.Reading = func(unread int64) {
		if unread >= announced {
			fmt.Fprintf(s.stderr, "meshnode: storing %s (%s) in the mesh; later runs store only changes\n",
				termtext.Printable(title), quantity.FormatBytes(size))
			files.Reading = nil
		}
	}

	for _, part := range listing.Parts {
		bar.begin(part.Size())
		set, err := storeSet(ctx, files, part.Files())
		if err != nil {
			return nil, err
		}
		sets = append(sets, set)
		s.content = append(s.content, set.String())
	}
	return sets, nil
}

// storeSet uploads a set, unless it is unchanged and the node still has it.
func storeSet(ctx context.Context, files *localset.Sender, entries []localset.File) (protocol.CID, error) {
	if set, known := files.Predict(ctx, entries); known {
		held, release := files.Node.Hold([]protocol.CID{set})
		if held[set] {
			return set, nil // the hold ends with ctx
		}
		release()
	}
	return files.Send(entries)
}

// uploadBar shows the uploads of several sets as one. It assumes that the later ones must be read in full.
type uploadBar struct {
	show                    api.Progress
	earlier, current, later int64
}

func (b *uploadBar) begin(size int64) {
	b.earlier += b.current
	b.current = 0
	b.later -= size
}

func (b *uploadBar) report(done, total int64) {
	b.current = done
	b.show(b.earlier+done, b.earlier+total+b.later)
}
