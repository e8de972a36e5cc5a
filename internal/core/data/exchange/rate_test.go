package exchange

import (
	"bufio"
	"bytes"
	"math"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/meshnode/meshnode/protocol"
)

// path is a model of a link, which feeds a meter.
type path struct {
	meter
	now   time.Time
	speed float64       // bytes per second
	trip  time.Duration // round-trip time
	burst int           // bytes that pass at once after a pause
}

// transfer sends size bytes back to back, of which the peer acknowledges the first acked.
func (p *path) transfer(size, acked int) {
	p.sent(size)
	p.now = p.now.Add(p.trip)
	for at := slowChunk; at <= acked; at += slowChunk {
		if at > p.burst {
			p.now = p.now.Add(time.Duration(slowChunk / p.speed * float64(time.Second)))
		}
		p.acked(p.now, slowChunk)
	}
	if acked < size {
		p.abandoned(size - acked)
	}
}

func TestMeter(t *testing.T) {
	const slow, fast = 2.5e6, 125e6
	repeat := func(p *path, times, size int) {
		for range times {
			p.transfer(size, size)
			p.now = p.now.Add(time.Second)
		}
	}
	for name, test := range map[string]struct {
		run  func(p *path)
		want float64
	}{
		"nothing sent":       {func(*path) {}, 0},
		"one block":          {func(p *path) { repeat(p, 1, mib) }, slow},
		"blocks with pauses": {func(p *path) { repeat(p, 20, mib) }, slow},
		"small transfers":    {func(p *path) { repeat(p, 100, warmupBytes) }, 0},
		"a long fast link":   {func(p *path) { p.speed = fast; repeat(p, 3, mib) }, fast},
		"canceled early":     {func(p *path) { p.transfer(64*mib, 3*mib/4) }, slow},
		"after a canceled transfer": {func(p *path) {
			p.transfer(64*mib, mib)
			p.now = p.now.Add(time.Minute)
			repeat(p, 1, mib)
		}, slow},
		"the link slows down": {func(p *path) {
			p.speed = fast
			repeat(p, 1, 1024*mib)
			p.speed = slow
			repeat(p, 1, 32*mib)
		}, slow},
		"the peer's disk stalls": {func(p *path) {
			repeat(p, 1, mib)
			p.sent(4 * mib)
			p.acked(p.now, mib)
			p.now = p.now.Add(10 * time.Second)
			p.interrupt()
			for range 3 {
				p.acked(p.now, mib)
			}
		}, slow},
		"expired": {func(p *path) { repeat(p, 1, mib); p.now = p.now.Add(rateTTL) }, 0},
		"measured again after it expired": {func(p *path) {
			repeat(p, 1, 8*mib)
			p.now, p.speed = p.now.Add(rateTTL), fast
			repeat(p, 1, mib)
		}, fast},
	} {
		p := &path{now: time.Unix(1e9, 0), speed: slow, trip: 100 * time.Millisecond, burst: 128 << 10}
		test.run(p)
		if got := p.estimate.get(p.now); math.Abs(got-test.want) > test.want/20 || p.inFlight != 0 {
			t.Errorf("%s: the rate is %.0f with %d bytes in flight, want %.0f and none", name, got, p.inFlight, test.want)
		}
	}
}

// TestBothEndsLearnTheRate repeats a transfer, because one that a busy machine delays is not measured.
func TestBothEndsLearnTheRate(t *testing.T) {
	source, n := newNode(t), newNode(t)
	data := noise(1, 8*mib)
	file, sum, sources, ctx := source.add(t, data), sumOf(data), n.knows(source), timely(t)
	for source.x.Rate(n.ID()) == 0 || n.x.Rate(source.ID()) == 0 {
		ok(t, n.x.FetchRange(ctx, file, 0, int64(len(data)), sum, sources, make(bytesAt, len(data))))
	}
	source.x.Close()
	if left := source.x.link(n.ID()).out.inFlight; left != 0 {
		t.Errorf("%d bytes are in flight after the last stream has ended", left)
	}
}

// TestClientWithoutChunks requests a block as release cabddc15 does.
func TestClientWithoutChunks(t *testing.T) {
	server, client := newNode(t), newNode(t)
	data := noise(1, mib)
	c := server.add(t, data)
	s, err := client.NewStream(timely(t), client.knows(server)[0], protocol.BlockProtocol)
	ok(t, err)
	defer func(s network.Stream) { _ = s.Reset() }(s)
	ok(t, protocol.WriteFrame(s, protocol.Encode(request{Kind: reqRange, CIDs: []protocol.CID{c}, Length: mib})))
	ok(t, s.CloseWrite())
	var got bytes.Buffer
	ok(t, receiveRange(bufio.NewReader(s), request{Length: mib}, &got))
	if !bytes.Equal(got.Bytes(), data) {
		t.Error("the bytes differ")
	}
}

func TestPaceBlamesOnlyASlowClient(t *testing.T) {
	for _, c := range []struct {
		pause, wait time.Duration // for each 16 KiB
		delayed     bool
	}{
		{time.Millisecond, 10 * time.Microsecond, true},
		{time.Millisecond, 10 * time.Millisecond, false},
		{50 * time.Microsecond, 10 * time.Microsecond, false},
		{2 * maxReadPause, time.Second, true},
	} {
		p, delayed := pace{}, false
		for range 64 {
			now := p.returned.Add(c.pause)
			delayed = p.begin(now) || delayed
			p.end(now.Add(c.wait), 16<<10)
		}
		if delayed != c.delayed {
			t.Errorf("with pauses of %v and waits of %v, delayed is %t", c.pause, c.wait, delayed)
		}
	}
}

func TestBurstsShowTheLinkAndNotTheNodes(t *testing.T) {
	for name, c := range map[string]struct {
		perChunk    time.Duration
		free        int // bytes that a token bucket passes at once
		least, most float64
	}{
		"a fast link": {100 * time.Microsecond, 0, fastRate, slowChunk * 10_000},
		"a slow link": {2 * time.Millisecond, warmupBytes, 0, slowChunk * 500},
	} {
		var b bursts
		now := time.Unix(1e9, 0)
		for range 5 {
			for sent := 0; sent < mib; sent += slowChunk {
				b.sending(now, sent)
			}
			for acked := 0; acked < mib; acked += slowChunk {
				if acked >= c.free {
					now = now.Add(c.perChunk)
				}
				b.acked(now, slowChunk)
			}
			now = now.Add(100 * time.Millisecond) // the nodes wait for a CPU
		}
		if got := b.rate(now); got < c.least || got > c.most {
			t.Errorf("%s: the rate is %.0f, want %.0f to %.0f", name, got, c.least, c.most)
		}
	}
}
