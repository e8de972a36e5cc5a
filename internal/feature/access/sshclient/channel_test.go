package sshclient

import (
	"context"
	"errors"
	"io"
	"net"
	"syscall"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"
)

func ok(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func tcpPair(t *testing.T) (near, far *net.TCPConn) {
	ln, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	ok(t, err)
	defer ln.Close()
	near, err = net.DialTCP("tcp", nil, ln.Addr().(*net.TCPAddr))
	ok(t, err)
	far, err = ln.AcceptTCP()
	ok(t, err)
	t.Cleanup(func() { _ = errors.Join(near.Close(), far.Close()) })
	ok(t, near.SetDeadline(time.Now().Add(time.Minute)))
	return near, far
}

// serveForward runs an SSH server that joins one channel to a socket. It returns the stream to the server,
// and the task's end of the socket.
func serveForward(t *testing.T) (stream, task *net.TCPConn) {
	stream, served := tcpPair(t)
	task, socket := tcpPair(t)
	config := &ssh.ServerConfig{Config: Algorithms(), NoClientAuth: true}
	config.AddHostKey(HostSigner())
	go func() { // the client reports any failure
		_, channels, _, err := ssh.NewServerConn(served, config)
		if err != nil {
			return
		}
		for request := range channels {
			if channel, requests, err := request.Accept(); err == nil {
				Join(NewChannel(channel, requests), socket)
			}
		}
	}()
	return stream, task
}

func dialOver(t *testing.T, stream net.Conn) *Channel {
	d := NewDialer(func(context.Context) (io.ReadWriteCloser, error) { return stream, nil })
	t.Cleanup(func() { _ = d.Close() })
	channel, err := d.Dial(t.Context(), 0)
	ok(t, err)
	return channel
}

// pass sends a byte, and waits until it has arrived.
func pass(t *testing.T, from io.Writer, to io.Reader) {
	t.Helper()
	_, err := from.Write([]byte{1})
	ok(t, err)
	_, err = io.ReadFull(to, make([]byte, 1))
	ok(t, err)
}

func wantEnd(t *testing.T, name string, end io.Reader, want error) {
	t.Helper()
	if _, err := end.Read(make([]byte, 1)); !errors.Is(err, want) {
		t.Errorf("%s read %v, want %v", name, err, want)
	}
}

func TestOnlyACompleteStreamEndsNormally(t *testing.T) {
	type path struct{ client, stream, task *net.TCPConn }
	for name, c := range map[string]struct {
		end          func(path)
		client, task error // what each reads, or nil if it is closed
	}{
		"the task closes":   {end: func(p path) { p.task.Close() }, client: io.EOF},
		"the client closes": {end: func(p path) { p.client.Close() }, task: io.EOF},
		"the task resets":   {end: func(p path) { Reset(p.task) }, client: syscall.ECONNRESET},
		"the client resets": {end: func(p path) { Reset(p.client) }, task: syscall.ECONNRESET},
		"the stream is lost": {
			end: func(p path) { p.stream.Close() }, client: syscall.ECONNRESET, task: syscall.ECONNRESET,
		},
	} {
		t.Run(name, func(t *testing.T) {
			stream, task := serveForward(t)
			client, local := tcpPair(t)
			go Join(local, dialOver(t, stream))
			pass(t, client, task)
			pass(t, task, client)
			c.end(path{client, stream, task})
			if c.client != nil {
				wantEnd(t, "the client", client, c.client)
			}
			if c.task != nil {
				wantEnd(t, "the task", task, c.task)
			}
		})
	}
}

func TestConnReportsALostStream(t *testing.T) {
	stream, task := serveForward(t)
	conn := WithDeadlines(dialOver(t, stream))
	defer conn.Close()
	pass(t, task, conn)
	ok(t, stream.Close())
	wantEnd(t, "the client", conn, ErrCut)
}

func TestOtherClientsNeedNotConfirm(t *testing.T) {
	stream, task := serveForward(t)
	client, err := New(stream)
	ok(t, err)
	conn, err := client.Dial("tcp", "localhost:0")
	ok(t, err)
	pass(t, conn, task)
	ok(t, conn.Close())
	wantEnd(t, "the task", task, io.EOF)
}

// TestAcceptedConnectionEndsOnlyOnPurpose closes a descriptor as the system does for a process that is killed.
func TestAcceptedConnectionEndsOnlyOnPurpose(t *testing.T) {
	for name, c := range map[string]struct {
		isComplete bool
		want       error
	}{
		"after CloseWrite":   {true, io.EOF},
		"without CloseWrite": {false, syscall.ECONNRESET},
	} {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		ok(t, err)
		defer listener.Close()
		serve := func(conn net.Conn) {
			defer conn.Close()
			_, _ = conn.Read(make([]byte, 1)) // the client's dial has then returned
			if c.isComplete {
				_ = conn.(TCPConn).CloseWrite()
			}
		}
		go Accept(listener, serve, func(text string) { t.Error(text) })

		client, err := net.Dial("tcp", listener.Addr().String())
		ok(t, err)
		defer client.Close()
		_, err = client.Write([]byte{1})
		ok(t, err)
		wantEnd(t, name+", the client", client, c.want)
	}
}
