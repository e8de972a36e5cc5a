package storage

import (
	"sync/atomic"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

const (
	// readAhead is how many fetches a sequential reader has under way while its caller
	// works on the leaf before: enough to hide a short round trip, little enough for
	// many readers in one process.
	readAhead = 2
	// farAhead is how many more it has while a leaf takes longer than farLeaf to come. If it
	// takes longer than slowLeaf the line is full, and more fetches would only wait in it.
	farAhead = 6
	farLeaf  = 50 * time.Millisecond
	slowLeaf = 2 * time.Second
	// runLeaves is how many small leaves one fetch takes in turn: a goroutine for each
	// costs more than reading it.
	runLeaves = 32
)

// farFetches counts the fetches beyond readAhead. All readers of a process share farAhead of
// them: many readers fill a line by themselves, and a source queues only so many questions.
var farFetches atomic.Int32

// fetchRun is neighbouring pieces of a file that one goroutine fetches.
type fetchRun struct {
	start, end int64        // of those that the reader has not taken yet
	came       chan fetched // in the order of the file; it has room for all
}

// fetched is what came of fetching a piece.
type fetched struct {
	name protocol.CID
	node *fsNode
	err  error
	took time.Duration
}

// fetchAhead fetches the pieces from offset on. Only siblings under the node at hand are
// fetched ahead; going on to the next node costs one wait in nodeWidth leaves.
func (f *File) fetchAhead(offset int64) {
	most := readAhead
	if f.far {
		most += farAhead
	}
	if len(f.ahead) >= most {
		return
	}
	path := f.pathTo(offset)
	here := path[len(path)-1]
	if n := len(f.ahead); n > 0 {
		offset = f.ahead[n-1].end
	}
	until := min(here.end(), f.until)
	for len(f.ahead) < most && offset >= here.start+int64(len(here.node.data)) && offset < until {
		ended := func() {}
		if len(f.ahead) >= readAhead {
			ended = func() { farFetches.Add(-1) }
			if farFetches.Add(1) > farAhead {
				ended()
				return
			}
		}
		run := f.beginRun(here, offset, until, ended)
		f.ahead, offset = append(f.ahead, run), run.end
	}
}

// beginRun fetches the piece of here at offset, and with a small leaf those that follow it.
func (f *File) beginRun(here span, offset, until int64, ended func()) *fetchRun {
	n := here.node
	small := func(i int) bool { return n.sizes[i] <= smallBlock && n.links[i].cid.Codec() == protocol.CodecRaw }
	first, start := here.child(offset)
	links, end := []int{first}, start+n.sizes[first]
	for small(first) && len(links) < runLeaves && end < until {
		i, _ := here.child(end)
		if !small(i) {
			break
		}
		links, end = append(links, i), end+n.sizes[i]
	}
	came := make(chan fetched, len(links))
	go func() {
		defer ended()
		for _, i := range links {
			began := time.Now()
			node, err := f.fetch(n.links[i].cid, n.sizes[i])
			came <- fetched{name: n.links[i].cid, node: node, err: err, took: time.Since(began)}
			if err != nil {
				return
			}
		}
	}()
	return &fetchRun{start: start, end: end, came: came}
}

// takeAhead returns the leaf at the offset if it was fetched ahead, waiting for
// it if need be. What was fetched for another offset is dropped.
func (f *File) takeAhead() (*leaf, error) {
	if len(f.ahead) == 0 || f.ahead[0].start != f.offset {
		f.ahead = nil
		return nil, nil
	}
	run := f.ahead[0]
	var piece fetched
	select {
	case piece = <-run.came:
	case <-f.ctx.Done():
		return nil, f.ctx.Err()
	}
	if piece.err != nil || len(piece.node.links) > 0 { // find goes down through a node over leaves
		f.ahead = nil
		return nil, piece.err
	}
	f.far = piece.took > farLeaf && piece.took < slowLeaf
	if run.start += piece.node.size; run.start == run.end {
		f.ahead = f.ahead[1:]
	}
	return &leaf{data: piece.node.data, start: f.offset, name: piece.name}, nil
}
