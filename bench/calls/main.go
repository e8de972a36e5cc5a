// Command calls is the former name of "go run ./bench calls".
package main

import (
	"os"

	"github.com/meshnode/meshnode/bench/internal/suite/race"
)

func main() { race.Former("calls")(os.Args[1:]) }
