// Command bench runs meshnode's benchmarks:
//
//	go run ./bench SUITE [flags]
//
// Each suite is a package under internal/suite, and starts its nodes with internal/cluster. The Go
// packages beside internal only keep released commands and import paths working. See
// docs/benchmarks.md for results.
package main

import (
	"fmt"
	"io"
	"os"

	"github.com/meshnode/meshnode/bench/internal/suite/assign"
	"github.com/meshnode/meshnode/bench/internal/suite/calls"
	"github.com/meshnode/meshnode/bench/internal/suite/durable"
	"github.com/meshnode/meshnode/bench/internal/suite/flow"
	"github.com/meshnode/meshnode/bench/internal/suite/iterate"
	"github.com/meshnode/meshnode/bench/internal/suite/kill"
	"github.com/meshnode/meshnode/bench/internal/suite/mesh"
	"github.com/meshnode/meshnode/bench/internal/suite/move"
	"github.com/meshnode/meshnode/bench/internal/suite/race"
	"github.com/meshnode/meshnode/bench/internal/suite/sandbox"
	"github.com/meshnode/meshnode/node"
)

var suites = []struct {
	name, summary string
	main          func(args []string)
}{
	{"race", "commands, pools, sorts and files against the strongest rivals", race.Main},
	{"kill", "what node failures cost a running job", kill.Main},
	{"mesh", "mesh formation, idle cost and failure detection", mesh.Main},
	{"assign", "scheduling efficiency and the overhead of tiny tasks", assign.Main},
	{"flow", "word count and sort against GNU tools, Dask and Spark", flow.Main},
	{"iterate", "PageRank and k-means against sequential programs", iterate.Main},
	{"move", "data transfer against Bitswap, rsync and Kubo", move.Main},
	{"calls", "latency and throughput of pool calls", calls.Main},
	{"sandbox", "what the sandbox adds to a command and a pool call", sandbox.Main},
	{"durable", "throughput of a durable Python job", durable.Main},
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
