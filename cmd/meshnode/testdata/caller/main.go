// Command caller is a node with one version of a function, for TestBuildsOfTwoGoReleases.
//
//	caller DIR TOKEN VERSION
//
// For each line "VERSION KEY" of its input, it makes a durable call of each sample. It prints a line with their jobs' IDs and
// the releases of Go that have run them. It exits if a value has changed on the way.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"reflect"
	"runtime"
	"time"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/node/call"
)

// sample has one field for each kind of value that the releases of Go encode differently in JSON.
type sample struct {
	Text    string
	Weights map[float64]int `json:",omitempty"`
	RanOn   string
}

var samples = []sample{{Text: "caf\xe9.txt"}, {Weights: map[float64]int{0.5: 1}}, {Text: "<é\u2028\ufffd>"}}

func echo(version string) *call.Func[sample, sample] {
	return call.Define("echo@"+version, func(_ context.Context, s sample) (sample, error) {
		s.RanOn = runtime.Version()
		return s, nil
	})
}

func main() {
	if err := serve(os.Args[1], os.Args[2], os.Args[3]); err != nil {
		log.Fatal(err)
	}
}

func serve(dir, token, own string) error {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute)
	defer cancel()
	n, err := node.Start(ctx, node.Config{
		Dir: dir, Join: token, Listen: []string{"/ip4/127.0.0.1/tcp/0"}, NoNAT: true, Funcs: call.Funcs(echo(own)),
	})
	if err != nil {
		return err
	}
	defer n.Close()

	for {
		var version, key string
		if _, err := fmt.Scanln(&version, &key); err != nil {
			return nil // the input has ended
		}
		var answer []any
		for i, s := range samples {
			job, ranOn, err := send(ctx, n, echo(version), s, fmt.Sprint(key, "<\xff\U0001FAE9>", i))
			if err != nil {
				return err
			}
			answer = append(answer, job, ranOn)
		}
		fmt.Println(answer...)
	}
}

func send(ctx context.Context, n *node.Node, f *call.Func[sample, sample], s sample, key string) (id, ranOn string, err error) {
	job, err := f.Submit(ctx, n, s, call.Key(key))
	for errors.Is(err, node.ErrNoCapableNode) && ctx.Err() == nil { // the other caller is still joining
		time.Sleep(100 * time.Millisecond)
		job, err = f.Submit(ctx, n, s, call.Key(key))
	}
	if err != nil {
		return "", "", err
	}

	got, err := job.Wait(ctx)
	if err != nil {
		return "", "", err
	}
	s.RanOn = got.RanOn
	if !reflect.DeepEqual(got, s) {
		return "", "", fmt.Errorf("%#v has come back as %#v", s, got)
	}
	return job.ID, got.RanOn, nil
}
