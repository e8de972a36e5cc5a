// Command longlines is a map program that prints the lines longer than 60 bytes:
//
//	meshnode run --map examples/longlines/main.go --in FILE
package main

import (
	"bufio"
	"io"
	"log"
	"os"
)

func main() {
	in, out := bufio.NewReader(os.Stdin), bufio.NewWriter(os.Stdout)
	for {
		line, err := in.ReadBytes('\n')
		if len(line) > 60 {
			out.Write(line)
		}
		if err == io.EOF {
			break
		}
		if err != nil {
			log.Fatal(err) // fail the task instead of returning a partial result
		}
	}
	if err := out.Flush(); err != nil {
		log.Fatal(err)
	}
}
