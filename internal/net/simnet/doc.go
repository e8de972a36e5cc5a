// Package simnet is the network between the nodes of one process, and the
// faults of it. It stands beneath libp2p, as a transport that speaks
// /ip4/A/tcp/P, so that all the code above it (TLS, admission, the muxer,
// identify) is the real one.
//
//	net := simnet.New(simnet.Config{Base: simnet.Link{Latency: time.Millisecond}})
//	defer net.Close()
//	a, b := net.Host(0), net.Host(1)
//	libp2p.New(libp2p.Transport(a.Transport), libp2p.ListenAddrStrings(a.Listen()), ...)
//	net.Partition([]int{0}, []int{1})
//	net.Heal()
//
// There are two kinds of network. On the simulated one connections are queues
// in memory; with a latency and in a bubble of testing/synctest, an hour of a
// mesh takes seconds. On the real one (Config.Sockets) a connection is a TCP
// connection of the loopback interface; from the first fault or delay of its link
// on, the same queues are in front of it, at the side that dialed.
//
// What a link does to bytes: it is late (latency, jitter, bandwidth), or stopped,
// and then holds them, as TCP does, until it is open again. TCP itself may wait
// for its next repetition then, this does not. The end of a
// connection travels like its bytes: who is cut off does not hear of it.
//
// All methods may be called from any goroutine. Writes wait for no reader up to
// a window that is larger than what libp2p lets be under way: a goroutine that
// wrote with a lock held, and waited, would keep virtual time from passing.
package simnet
