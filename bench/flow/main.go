// Command flow is the former name of "go run ./bench flow".
package main

import (
	"os"

	"github.com/meshnode/meshnode/bench/internal/suite/race"
)

func main() { race.Former("flow")(os.Args[1:]) }
