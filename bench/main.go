// Command bench runs meshnode's benchmarks:
//
//	go run ./bench SUITE [flags]
//
// Package internal/suite is the harness, and each suite is a table of cases in a package below it. See
// docs/benchmarks.md for results, and README.md for targets.
package main

import (
	"fmt"
	"io"
	"os"

	"github.com/meshnode/meshnode/bench/internal/suite/assign"
	"github.com/meshnode/meshnode/bench/internal/suite/forward"
	"github.com/meshnode/meshnode/bench/internal/suite/image"
	"github.com/meshnode/meshnode/bench/internal/suite/kill"
	"github.com/meshnode/meshnode/bench/internal/suite/mesh"
	"github.com/meshnode/meshnode/bench/internal/suite/race"
	"github.com/meshnode/meshnode/bench/internal/suite/ranks"
	"github.com/meshnode/meshnode/bench/internal/suite/scale"
	"github.com/meshnode/meshnode/bench/internal/suite/wan"
	"github.com/meshnode/meshnode/node"
)

var suites = []struct {
	name, summary string
	main          func(args []string)
}{
	{"race", "commands, pools, dataflows and transfers against the strongest rivals", race.Main},
	{"scale", "the speed-up of several emulated machines over one, beside Ray and Dask", scale.Main},
	{"kill", "what node failures cost a running job", kill.Main},
	{"mesh", "mesh formation, idle cost and failure detection", mesh.Main},
	{"assign", "scheduling efficiency and the overhead of tiny tasks", assign.Main},
	{"forward", "a job's forwarded port against ssh -L, and the balancer against nginx", forward.Main},
	{"ranks", "the private network of a job on several nodes, and its start", ranks.Main},
	{"wan", "transfers over a long link, in virtual time", wan.Main},
	{"image", "the start of a command in a container image, against skopeo and umoci", image.Main},
}

func main() {
	node.ServeChild()
	if len(os.Args) < 2 {
		usage(os.Stderr)
		os.Exit(2)
	}
	name := os.Args[1]
	for _, s := range suites {
		if s.name == name {
			s.main(os.Args[2:])
			return
		}
	}
	switch name {
	case "help", "-h", "-help", "--help":
		usage(os.Stdout)
	default:
		fmt.Fprintf(os.Stderr, "bench: unknown suite %q\nhint: see: go run ./bench --help\n", name)
		os.Exit(2)
	}
}

func usage(w io.Writer) {
	fmt.Fprint(w, "Measure meshnode on this machine.\n\nUsage:\n  go run ./bench SUITE [flags]\n\nSuites:\n")
	for _, s := range suites {
		fmt.Fprintf(w, "  %-8s %s\n", s.name, s.summary)
	}
	fmt.Fprint(w, "\nRun \"go run ./bench SUITE --help\" for a suite's cases and flags.\n")
}
