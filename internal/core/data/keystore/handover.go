package keystore

import (
	"context"
	"fmt"
	"time"
)

// stopWait bounds the time that a stopping node spends on its vote.
const stopWait = 3 * time.Second

// Resign gives up the vote of a node that is about to stop. If no other node can take it soon, the keys wait for this one.
func (s *Store) Resign() {
	if !s.isRunning.Load() {
		return
	}
	ctx, cancel := context.WithTimeout(s.cfg.Group.Context(), stopWait)
	defer cancel()
	if err := s.node.Resign(ctx); err != nil {
		s.cfg.Logger.Debug("stopping as a voter", "error", err)
	}
}

// HandOver gives up the vote of a node that drains permanently, if need be to a portable node. It fails if keys would
// then depend on this node.
func (s *Store) HandOver(ctx context.Context) error {
	s.world.setRetired(true)
	err := s.node.Resign(ctx)
	if err == nil {
		return nil
	}
	hasOthers := len(s.cfg.Cluster.Others(s.cfg.Cluster.AllStoring())) > 0 // they would wait for this node
	if count, countErr := s.Count(); count == 0 && !hasOthers {
		return countErr
	}
	return fmt.Errorf("the keys depend on this node: %w", err)
}

// Resume undoes HandOver.
func (s *Store) Resume() {
	s.world.setRetired(false)
	s.node.Resume()
}
