package unixfs

import (
	"sync/atomic"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

const (
	// readAhead is the number of fetches that a sequential reader keeps in flight. It is enough to
	// hide a short round trip, and small enough for many readers in one process.
	readAhead = 2
	// farAhead is the number of extra fetches allowed while a leaf takes longer than farLeaf to
	// arrive. If it takes longer than slowLeaf, the link is saturated and more fetches would only
	// queue.
	farAhead = 6
	farLeaf  = 20 * time.Millisecond
	slowLeaf = 2 * time.Second
	// runLeaves is the number of small leaves that one goroutine fetches in sequence, because a
	// goroutine for each would cost more than the read.
	runLeaves = 32
	// smallLeaf is the size of the largest such leaf.
	smallLeaf = protocol.MaxInline
)

// farFetches counts the fetches beyond readAhead. All readers in a process share a budget of
// farAhead, because many readers saturate a link anyway and a source queues only a limited number
// of requests.
var farFetches atomic.Int32

// fetchRun is a sequence of adjacent pieces of a file that one goroutine fetches.
type fetchRun struct {
	start, end int64        // the range that the reader has not consumed yet
	results    chan fetched // in file order; buffered to hold every result
}

// fetched is the result of fetching one piece.
type fetched struct {
	name protocol.CID
	node *Node
	err  error
	took time.Duration
}

// fetchAhead prefetches the pieces that start at offset. It fetches only siblings under the current
// node, so the reader stalls once every nodeWidth leaves.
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
	for len(f.ahead) < most && offset >= here.start+int64(len(here.node.Data)) && offset < until {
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

// beginRun fetches the child of here at offset. If that is a small leaf, it also fetches the small
// leaves that follow.
func (f *File) beginRun(here span, offset, until int64, ended func()) *fetchRun {
	n := here.node
	small := func(i int) bool { return n.Sizes[i] <= smallLeaf && n.Links[i].CID.Codec() == protocol.CodecRaw }
	first, start := here.child(offset)
	links, end := []int{first}, start+n.Sizes[first]
	for small(first) && len(links) < runLeaves && end < until {
		i, _ := here.child(end)
		if !small(i) {
			break
		}
		links, end = append(links, i), end+n.Sizes[i]
	}
	came := make(chan fetched, len(links))
	go func() {
		defer ended()
		for _, i := range links {
			began := time.Now()
			node, err := f.fetch(n.Links[i].CID, n.Sizes[i])
			came <- fetched{name: n.Links[i].CID, node: node, err: err, took: time.Since(began)}
			if err != nil {
				return
			}
		}
	}()
	return &fetchRun{start: start, end: end, results: came}
}

// takeAhead returns the leaf at the current offset if it was prefetched, waiting if necessary. It
// discards prefetches for any other offset.
func (f *File) takeAhead() (*leaf, error) {
	if len(f.ahead) == 0 || f.ahead[0].start != f.offset {
		f.ahead = nil
		return nil, nil
	}
	run := f.ahead[0]
	var piece fetched
	select {
	case piece = <-run.results:
	case <-f.ctx.Done():
		return nil, f.ctx.Err()
	}
	if piece.err != nil || len(piece.node.Links) > 0 { // find descends through inner nodes
		f.ahead = nil
		return nil, piece.err
	}
	f.far = piece.took > farLeaf && piece.took < slowLeaf
	if run.start += piece.node.Size; run.start == run.end {
		f.ahead = f.ahead[1:]
	}
	return &leaf{data: piece.node.Data, start: f.offset, name: piece.name}, nil
}
