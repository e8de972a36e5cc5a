// Command iterate is the former name of "go run ./bench iterate".
package main

import (
	"os"

	"github.com/meshnode/meshnode/bench/internal/suite/race"
)

func main() { race.Former("iterate")(os.Args[1:]) }
