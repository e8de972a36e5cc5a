//go:build ignore

// This program is the CPU-bound mapper of "bench race". It prints the number of lines in its input,
// and spends 50 ms of CPU time on each MiB, however fast or busy the machine is.
package main

import (
	"bytes"
	"fmt"
	"io"
	"log"
	"os"
	"syscall"
	"time"
)

const costPerMiB = 50 * time.Millisecond

func main() {
	buf := make([]byte, 256<<10)
	for lines, read := 0, 0; ; {
		n, err := os.Stdin.Read(buf)
		if err == io.EOF {
			fmt.Println(lines)
			return
		}
		if err != nil {
			log.Fatal(err)
		}
		lines, read = lines+bytes.Count(buf[:n], []byte{'\n'}), read+n
		for cpuTime() < time.Duration(read)*costPerMiB>>20 {
		}
	}
}

func cpuTime() time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		log.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
