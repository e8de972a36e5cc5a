package race

import (
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/ipfs/boxo/bitswap"
	"github.com/ipfs/boxo/bitswap/network/bsnet"
	"github.com/ipfs/boxo/blockstore"
	blocks "github.com/ipfs/go-block-format"
	"github.com/ipfs/go-cid"
	ipld "github.com/ipfs/go-ipld-format"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/metrics"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	"golang.org/x/sync/errgroup"

	"github.com/meshnode/meshnode/bench/internal/inputs"
	"github.com/meshnode/meshnode/internal/core/data/exchange"
	"github.com/meshnode/meshnode/internal/core/net/tcphost"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// fileSizes names the sizes of the races that add and get one file.
var fileSizes = []struct {
	race, name string
	bytes      int
}{{"move-small", "4 KiB", 4 << 10}, {"move-medium", "1 MiB", mib}, {"move-large", "800 MiB", 800 * mib}}

// exchangeRivals are other ways to move bytes between two hosts.
var exchangeRivals = []entrant{
	{name: "bitswap", run: transfer(byBitswap), nodes: 1, target: 1.0 / 3},
	{name: "a bare stream", run: transfer(byStream(false)), nodes: 1, target: 2},
	{name: "a stream to a file", run: transfer(byStream(true)), nodes: 1, target: 2},
}

const (
	oneReceiverName = "one receiver"
	// fanOutTarget is how many times as long as one receiver all receivers may take.
	fanOutTarget = 2.5
	// maxReceivers limits the copies of the file on disk.
	maxReceivers = 32
)

// transferRaces returns the races that move data. The first two use only the block exchange, between
// hosts in this process over loopback TCP.
func transferRaces() []race {
	all := []race{
		{
			name: "move-one", workload: "%d bytes from one store to another", size: 1 << 30, warm: true,
			ours: entrant{name: meshName, run: transfer(byExchange), nodes: 1}, rivals: exchangeRivals,
		},
		{
			name: "move-many", workload: "%d bytes to several stores at once", size: 1 << 30, nodes: 8, warm: true,
			ours:   entrant{name: meshName, run: transfer(byExchange)},
			rivals: []entrant{{name: oneReceiverName, run: transfer(byExchange), nodes: 1, target: fanOutTarget}},
		},
	}
	for _, size := range fileSizes {
		all = append(all, race{
			name: size.race, workload: "add of a file of %d bytes, and get at another node", size: size.bytes,
			input: inputs.WriteRandom, ours: entrant{name: meshName, run: addAndGet, on: binary, nodes: 2},
			rivals: []entrant{
				{name: "rsync", setup: "command -v rsync", run: script(`rsync --whole-file --inplace "$IN" "$OUT"`)},
				{name: "Kubo", setup: kubo + "init --profile unixfs-v1-2025", run: addAndCat},
			},
		})
	}
	return all
}

// kubo starts a command of Kubo, which runs without a daemon.
const kubo = `IPFS_PATH="$OUT.kubo" ipfs `

func addAndCat(l *lap) float64 {
	id, put := l.shell(kubo + `add --offline -Q "$IN"`)
	_, get := l.shell(kubo+`cat --offline "$1" >"$OUT"`, id)
	return l.add("Put", "s", put).Value + l.add("Get", "s", get).Value
}

func addAndGet(l *lap) float64 {
	id, put := l.shell(`exec "$MESHNODE" add "$IN"`)
	_, get := l.shell(`exec "$MESHNODE" --dir "$OTHER_DIR" get "$1" -o "$OUT"`, id)
	return l.add("Put", "s", put).Value + l.add("Get", "s", get).Value
}

// endpoint is a libp2p host with its own store on disk.
type endpoint struct {
	host.Host
	store    *storage.Store
	exchange *exchange.Exchange
	traffic  *metrics.BandwidthCounter
}

// method moves the DAG under root to the receivers' empty stores, and returns the seconds that it took.
type method func(l *lap, root protocol.CID, from *endpoint, to []*endpoint) float64

// transfer starts a source with a file, and a receiver for each of the entrant's nodes.
func transfer(move method) func(*lap) float64 {
	return func(l *lap) float64 {
		var all []*endpoint
		for i := range 1 + l.nodeCount() {
			var err error
			e := &endpoint{traffic: metrics.NewBandwidthCounter()}
			e.Host, err = tcphost.Loopback(swarm.WithMetrics(e.traffic))
			l.Must(err)
			defer e.Host.Close()
			e.store, err = storage.Open(filepath.Join(l.out, strconv.Itoa(i)))
			l.Must(err)
			defer e.store.Close()
			e.exchange = exchange.New(exchange.Config{Host: e.Host, Store: e.store})
			e.exchange.Start()
			defer e.exchange.Close()
			for _, other := range all {
				e.Peerstore().AddAddrs(other.ID(), other.Addrs(), time.Hour)
				other.Peerstore().AddAddrs(e.ID(), e.Addrs(), time.Hour)
			}
			all = append(all, e)
			if i > 0 {
				l.Must(e.Connect(l.Context(), peer.AddrInfo{ID: all[0].ID()}))
			}
		}
		root, _, err := storage.Write(l.Context(), all[0].store, inputs.RandomBytes(l.size, l.seed))
		l.Must(err)
		seconds := move(l, root, all[0], all[1:])
		l.add(rate, "MB/s", float64(l.size)/1e6/seconds)
		return seconds
	}
}

// checkComplete fails unless each store holds the whole DAG. A block's hash is verified on arrival.
func (l *lap) checkComplete(root protocol.CID, receivers []*endpoint) {
	for _, e := range receivers {
		complete, err := e.store.Complete(l.Context(), root)
		l.Must(err)
		if !complete {
			l.Fatalf("%s did not transfer all blocks", l.entrant.name)
		}
	}
}

func byExchange(l *lap, root protocol.CID, from *endpoint, to []*endpoint) float64 {
	before := from.traffic.GetBandwidthTotals().TotalOut
	seconds := timed(func() {
		g, ctx := errgroup.WithContext(l.Context())
		for _, e := range to {
			g.Go(func() error { return e.exchange.FetchDAG(ctx, root, []peer.ID{from.ID()}) })
		}
		l.Must(g.Wait())
	})
	l.checkComplete(root, to)
	l.add(sent, "", float64(from.traffic.GetBandwidthTotals().TotalOut-before)/float64(l.size))
	return seconds
}

// byBitswap walks the DAG as Bitswap clients do: level by level, in one session.
func byBitswap(l *lap, root protocol.CID, from *endpoint, to []*endpoint) float64 {
	ctx, cancel := context.WithCancel(l.Context())
	defer cancel()
	server := bitswap.New(ctx, bsnet.NewFromIpfsHost(from.Host), nil, readOnly{store: from.store})
	defer server.Close()
	client := bitswap.New(ctx, bsnet.NewFromIpfsHost(to[0].Host), nil, readOnly{store: to[0].store})
	defer client.Close()
	seconds := timed(func() {
		session := client.NewSession(ctx)
		for level := []cid.Cid{root.Cid()}; len(level) > 0; {
			received, err := session.GetBlocks(ctx, level)
			l.Must(err)
			level = nil
			for b := range received {
				id, err := protocol.FromCid(b.Cid())
				l.Must(err)
				l.Must(to[0].store.Put(ctx, id, b.RawData()))
				links, err := storage.Links(id, b.RawData())
				l.Must(err)
				for _, link := range links {
					level = append(level, link.Cid())
				}
			}
		}
	})
	l.checkComplete(root, to)
	return seconds
}

// byStream sends bytes from memory. The receiver discards them, or hashes them and writes them to a file.
func byStream(toFile bool) method {
	const bareProtocol = "/meshnode/bench/bare/1"
	return func(l *lap, _ protocol.CID, from *endpoint, to []*endpoint) float64 {
		w := io.Discard
		if toFile {
			f, err := os.Create(filepath.Join(l.out, "stream"))
			l.Must(err)
			defer f.Close()
			w = io.MultiWriter(sha256.New(), f)
		}
		from.SetStreamHandler(bareProtocol, func(s network.Stream) {
			defer s.Close()
			buf := make([]byte, mib)
			for left := l.size; left > 0; left -= mib {
				if _, err := s.Write(buf[:min(left, mib)]); err != nil {
					return // the receiver reports the missing bytes
				}
			}
		})
		return timed(func() {
			s, err := to[0].NewStream(l.Context(), from.ID(), bareProtocol)
			l.Must(err)
			defer s.Close()
			n, err := io.CopyBuffer(struct{ io.Writer }{w}, s, make([]byte, mib))
			l.Must(err)
			if n != int64(l.size) {
				l.Fatalf("%s transferred %d of %d bytes", l.entrant.name, n, l.size)
			}
		})
	}
}

// readOnly adapts a store to Bitswap, which calls no other methods than these.
type readOnly struct {
	blockstore.Blockstore
	store *storage.Store
}

func (r readOnly) Get(ctx context.Context, c cid.Cid) (blocks.Block, error) {
	data, err := lookUp(ctx, c, r.store.Unchecked().Get)
	if err != nil {
		return nil, err
	}
	return blocks.NewBlockWithCid(data, c)
}

func (r readOnly) Has(ctx context.Context, c cid.Cid) (bool, error) {
	return lookUp(ctx, c, r.store.Has)
}

func (r readOnly) GetSize(ctx context.Context, c cid.Cid) (int, error) {
	n, err := lookUp(ctx, c, r.store.Size)
	return int(n), err
}

// lookUp calls a method of a store with Bitswap's kind of CID, and returns its kind of error.
func lookUp[T any](ctx context.Context, c cid.Cid, get func(context.Context, protocol.CID) (T, error)) (v T, err error) {
	id, err := protocol.FromCid(c)
	if err == nil {
		v, err = get(ctx, id)
	}
	if errors.Is(err, storage.ErrNotFound) {
		err = ipld.ErrNotFound{Cid: c}
	}
	return v, err
}
