// Package simnet simulates a faulty network between the nodes of one process. It is a libp2p
// transport for /ip4/A/tcp/P addresses, so everything above it (TLS, admission, the muxer,
// identify) is the real code.
//
//	net := simnet.New(simnet.Config{Base: simnet.Link{Latency: time.Millisecond}})
//	defer net.Close()
//	a, b := net.Host(0), net.Host(1)
//	tcphost.New(tcphost.Config{Key: key, Transport: a.Transport}) // then listen on a.Listen()
//	net.Partition([]int{0}, []int{1})
//	net.Heal()
//
// By default, connections are in-memory queues. With a latency and inside a testing/synctest
// bubble, an hour of mesh time takes seconds. With Config.Sockets, connections are TCP over
// loopback, and the same queues are inserted at the dialer's side when the link first gets a fault
// or delay.
//
// A link either delays bytes (latency, jitter, bandwidth) or is stopped. A stopped link holds bytes
// until it reopens, as TCP does, but without TCP's retransmission delay. The close of a connection
// travels like data, so a peer that is cut off does not see it.
//
// All methods are safe for concurrent use. Writes do not block until a window is full that exceeds
// what libp2p keeps in flight, because a goroutine that blocks while it holds a lock would stop
// virtual time.
package simnet
