package ranks

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/meshnode/meshnode/bench/internal/stats"
)

// durationVariable makes this program a rank, and says for how long it measures.
const durationVariable = "BENCH_RANKS_DURATION"

const (
	blockSize   = 1 << 20
	idleTime    = 300 * time.Millisecond // of round trips before the transfer
	pingPause   = 10 * time.Millisecond
	dialPause   = 5 * time.Millisecond
	dialTimeout = time.Minute
)

// result is what the first rank prints.
type result struct {
	Connected    time.Time // when all ranks had connected
	Throughput   float64   // Mbit/s
	Idle, Loaded float64   // milliseconds
}

// runIfRank does not return if this process is a rank.
func runIfRank() {
	duration, err := time.ParseDuration(os.Getenv(durationVariable))
	if err != nil {
		return
	}
	address := net.JoinHostPort(os.Getenv("MASTER_ADDR"), os.Getenv("MASTER_PORT"))
	if os.Getenv("NODE_RANK") == "0" {
		err = lead(address, duration)
	} else {
		err = follow(address)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(0)
}

// lead accepts two connections from each other rank. It measures those of a job with two ranks.
func lead(address string, duration time.Duration) error {
	nodes, err := strconv.Atoi(os.Getenv("NNODES"))
	if err != nil {
		return err
	}
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	conns := make([]net.Conn, 2*(nodes-1))
	for i := range conns {
		if conns[i], err = listener.Accept(); err != nil {
			return err
		}
	}
	r := result{Connected: time.Now()}
	if duration > 0 {
		if err := r.measure(conns[0], conns[1], duration); err != nil {
			return err
		}
	}
	return json.NewEncoder(os.Stdout).Encode(r)
}

func (r *result) measure(echo, bulk net.Conn, duration time.Duration) (err error) {
	if r.Idle, err = roundTrip(echo, idleTime); err != nil {
		return err
	}
	if _, err := bulk.Write([]byte{0}); err != nil {
		return err
	}
	var received atomic.Int64
	go func() { // exits with the process
		block := make([]byte, blockSize)
		for {
			n, err := bulk.Read(block)
			received.Add(int64(n))
			if err != nil {
				echo.Close() // fails the measurement
				return
			}
		}
	}()
	time.Sleep(duration / 3)
	began, before := time.Now(), received.Load()
	r.Loaded, err = roundTrip(echo, duration)
	r.Throughput = float64(received.Load()-before) * 8 / 1e6 / time.Since(began).Seconds()
	return err
}

// roundTrip returns the median in milliseconds.
func roundTrip(echo net.Conn, duration time.Duration) (float64, error) {
	var times []float64
	for end := time.Now().Add(duration); time.Now().Before(end); time.Sleep(pingPause) {
		began := time.Now()
		if _, err := echo.Write([]byte{0}); err != nil {
			return 0, err
		}
		if _, err := io.ReadFull(echo, make([]byte, 1)); err != nil {
			return 0, err
		}
		times = append(times, float64(time.Since(began))/float64(time.Millisecond))
	}
	slices.Sort(times)
	return stats.Median(times), nil
}

// follow echoes on one connection, and sends on another once it is asked to. It returns when the first rank exits.
func follow(address string) error {
	echo, err := dial(address)
	if err != nil {
		return err
	}
	bulk, err := dial(address)
	if err != nil {
		return err
	}
	go func() { // exits with the process
		block := make([]byte, blockSize)
		_, err := bulk.Read(block)
		for err == nil {
			_, err = bulk.Write(block)
		}
	}()
	_, err = io.Copy(echo, echo)
	return err
}

// dial waits for the first rank to listen.
func dial(address string) (conn net.Conn, err error) {
	for end := time.Now().Add(dialTimeout); time.Now().Before(end); time.Sleep(dialPause) {
		if conn, err = net.Dial("tcp", address); err == nil {
			return conn, nil
		}
	}
	return nil, errors.Join(errors.New("the first rank did not listen"), err)
}
