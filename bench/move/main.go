// Command move is the former name of "go run ./bench move".
package main

import (
	"os"

	"github.com/meshnode/meshnode/bench/internal/suite/race"
)

func main() { race.Former("move")(os.Args[1:]) }
