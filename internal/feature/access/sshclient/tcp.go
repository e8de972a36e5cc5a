package sshclient

import "net"

// TCPConn is what a forward needs of a *net.TCPConn.
type TCPConn interface {
	net.Conn
	CloseWrite() error
	SetLinger(seconds int) error
}

// ResetByDefault returns a connection that, like a Channel, ends normally only by CloseWrite. If it is closed
// before that, its other end reads an error. The system ensures that even if this process is killed.
func ResetByDefault(conn TCPConn) TCPConn {
	_ = conn.SetLinger(0) // it fails only for a closed connection
	return resetByDefault{conn}
}

type resetByDefault struct{ TCPConn }

// CloseWrite also lets the system deliver the unsent bytes after Close.
func (c resetByDefault) CloseWrite() error {
	if err := c.SetLinger(-1); err != nil {
		return err
	}
	return c.TCPConn.CloseWrite()
}
