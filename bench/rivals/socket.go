//go:build ignore

// This program connects shell scripts on two machines, as ssh would without its encryption.
//
//	socket serve ADDRESS SCRIPT   prints a line, and runs the script on the first connection
//	socket call ADDRESS SCRIPT    sends the script's output, and prints the reply
//
// The scripts get the socket itself, so no process copies their data.
package main

import (
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"os/exec"
)

func main() {
	address, script := os.Args[2], exec.Command("sh", "-c", os.Args[3])
	script.Stderr = os.Stderr
	if os.Args[1] == "serve" {
		listener := must(net.Listen("tcp", address))
		fmt.Println("listening")
		socket := must(must(listener.Accept()).(*net.TCPConn).File())
		script.Stdin, script.Stdout = socket, socket
		check(script.Run())
		return
	}
	conn := must(net.Dial("tcp", address)).(*net.TCPConn)
	script.Stdout = must(conn.File())
	check(script.Run())
	check(conn.CloseWrite())
	must(io.Copy(os.Stdout, conn))
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](v T, err error) T {
	check(err)
	return v
}
