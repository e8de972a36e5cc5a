package register

import (
	"sync"

	"github.com/meshnode/meshnode/internal/core/data/register/consensus"
)

// maxEpochs bounds the registers whose newest epoch a client remembers.
const maxEpochs = 4096

// epochs caches where the registers that have moved were last found. A miss costs only a search.
type epochs struct {
	mu   sync.Mutex
	byID map[string]consensus.Config
}

func (e *epochs) newest(id string, first consensus.Config) consensus.Config {
	e.mu.Lock()
	defer e.mu.Unlock()
	if c, ok := e.byID[id]; ok {
		return c
	}
	return first
}

func (e *epochs) remember(id string, c consensus.Config) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if c.Epoch <= e.byID[id].Epoch {
		return
	}
	if e.byID == nil || len(e.byID) >= maxEpochs {
		e.byID = map[string]consensus.Config{}
	}
	e.byID[id] = c
}
