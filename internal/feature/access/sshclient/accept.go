package sshclient

import (
	"errors"
	"fmt"
	"net"
	"sync"
	"time"
)

const (
	// maxAccepted bounds the open connections of a forward. Further ones wait in the listener's queue.
	maxAccepted = 4096
	// acceptPause follows a failure to accept, which usually means that descriptors have run out.
	acceptPause = 100 * time.Millisecond
)

// Accept serves each connection of a forward's listener in a goroutine. It returns when the listener is closed
// and those have returned. It complains once about each series of failures. For TCP, see ResetByDefault.
func Accept(listener net.Listener, serve func(net.Conn), complain func(text string)) {
	var open sync.WaitGroup
	defer open.Wait()
	slots := make(chan struct{}, maxAccepted)
	for failing := false; ; {
		conn, err := listener.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil && !failing {
			complain(fmt.Sprintf("cannot accept a connection: %v", err))
		}
		if failing = err != nil; failing {
			time.Sleep(acceptPause)
			continue
		}
		if tcp, ok := conn.(TCPConn); ok {
			conn = ResetByDefault(tcp)
		}
		slots <- struct{}{}
		open.Go(func() {
			serve(conn)
			<-slots
		})
	}
}
