package rpc_test

import (
	"context"
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/internal/core/net/tcphost"
	"github.com/meshnode/meshnode/protocol"
)

// A new call needs a number, a request type, an answer type and a handler.

var sumCall = protocol.Call[sum, sumAnswer]{Number: 1001, Name: "sum"}

// sum asks for the sum of some numbers.
type sum struct {
	Of []int `cbor:"1,keyasint"`
}

const maxSummed = 1000

func (s sum) Bounded() bool { return len(s.Of) <= maxSummed }

// sumAnswer holds the sum. Its CBOR keys must differ from those of protocol.Answerer.
type sumAnswer struct {
	protocol.Answerer
	Sum int `cbor:"2,keyasint"`
}

func (sumAnswer) Bounded() bool { return true }

func answerSum(_ context.Context, _ peer.ID, q *sum) (*sumAnswer, error) {
	a := &sumAnswer{}
	for _, n := range q.Of {
		a.Sum += n
	}
	return a, nil
}

func ExampleHandle() {
	node, other := newHost(), newHost()
	defer node.Close()
	defer other.Close()

	answers := rpc.New(rpc.Config{Host: node})
	rpc.Handle(answers, sumCall, answerSum)
	answers.Start()
	defer answers.Close()

	asks := rpc.New(rpc.Config{Host: other})
	defer asks.Close()
	ctx := context.Background()
	if err := other.Connect(ctx, peer.AddrInfo{ID: node.ID(), Addrs: node.Addrs()}); err != nil {
		panic(err)
	}
	a, err := rpc.Ask(ctx, asks, node.ID(), sumCall, &sum{Of: []int{1, 2, 3}}, time.Minute)
	if err != nil {
		panic(err)
	}
	fmt.Println(a.Sum)
	// Output: 6
}

func newHost() host.Host {
	h, err := tcphost.Loopback()
	if err != nil {
		panic(err)
	}
	return h
}
