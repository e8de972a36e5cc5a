package forward

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"time"

	"github.com/meshnode/meshnode/bench/internal/cluster"
	"github.com/meshnode/meshnode/bench/internal/stats"
	"github.com/meshnode/meshnode/bench/internal/suite"
)

// serverVariable makes this program the job's server.
const serverVariable = "BENCH_FORWARD_SERVER"

const mebibyte = 1 << 20

// What a client asks of the server. A request is a line with one of these and a number of MiB.
const (
	echo     = "echo"
	upload   = "upload"
	download = "download"
)

// serveIfJob does not return if this process is the job's server.
func serveIfJob() {
	if os.Getenv(serverVariable) == "" {
		return
	}
	ln, err := net.Listen("tcp", "127.0.0.1:"+os.Getenv("PORT"))
	for err == nil {
		var conn net.Conn
		if conn, err = ln.Accept(); err == nil {
			go serve(conn)
		}
	}
	fmt.Fprintln(os.Stderr, err)
	os.Exit(1)
}

// serve answers a request, and confirms its start and its end with one byte each. The client notices any failure.
func serve(conn net.Conn) {
	defer conn.Close()
	var kind string
	var mebibytes int
	if _, err := fmt.Fscanln(conn, &kind, &mebibytes); err != nil {
		return
	}
	_, err := conn.Write([]byte{0})
	switch {
	case err != nil:
	case kind == upload:
		err = receive(conn, mebibytes)
	case kind == download:
		err = send(conn, mebibytes)
	default:
		_, err = io.Copy(conn, conn)
	}
	if err == nil {
		_, _ = conn.Write([]byte{0})
	}
}

func send(w io.Writer, mebibytes int) error {
	block := make([]byte, mebibyte)
	for range mebibytes {
		if _, err := w.Write(block); err != nil {
			return err
		}
	}
	return nil
}

func receive(r io.Reader, mebibytes int) error {
	block := make([]byte, mebibyte)
	for range mebibytes {
		if _, err := io.ReadFull(r, block); err != nil {
			return err
		}
	}
	return nil
}

func readByte(r io.Reader) error {
	_, err := io.ReadFull(r, make([]byte, 1))
	return err
}

// request returns a connection on which the server has accepted a request. It waits for the address to listen.
func request(t *suite.Trial, address, kind string, mebibytes int) (conn net.Conn) {
	t.Must(cluster.Poll(t.Context(), func() (err error) {
		conn, err = net.Dial("tcp", address)
		return err
	}))
	stop := context.AfterFunc(t.Context(), func() { conn.Close() })
	t.Cleanup(func() error { stop(); return conn.Close() })
	_, err := fmt.Fprintln(conn, kind, mebibytes)
	t.Must(err)
	t.Must(readByte(conn))
	return conn
}

// roundTrip returns the median in milliseconds.
func roundTrip(t *suite.Trial, address string, trips int) float64 {
	conn := request(t, address, echo, 0)
	var times []float64
	for range trips {
		began := time.Now()
		_, err := conn.Write([]byte{0})
		t.Must(err)
		t.Must(readByte(conn))
		times = append(times, float64(time.Since(began))/float64(time.Millisecond))
	}
	slices.Sort(times)
	return stats.Median(times)
}

// throughput returns MiB per second.
func throughput(t *suite.Trial, address, kind string, mebibytes int) float64 {
	conn := request(t, address, kind, mebibytes)
	began := time.Now()
	if kind == upload {
		t.Must(send(conn, mebibytes))
	} else {
		t.Must(receive(conn, mebibytes))
	}
	t.Must(readByte(conn))
	return float64(mebibytes) / time.Since(began).Seconds()
}
