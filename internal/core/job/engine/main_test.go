package engine

import (
	"testing"

	"github.com/meshnode/meshnode/internal/testkit/needs"
)

func TestMain(m *testing.M) {
	needs.Memory()
	m.Run()
}
