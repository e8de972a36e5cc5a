package scheduler

import (
	"log"
	"testing"

	"github.com/meshnode/meshnode/internal/testkit/needs"
)

func TestMain(m *testing.M) {
	needs.Memory()
	m.Run()
	if err := writeTraces(); err != nil {
		log.Fatal(err)
	}
}
