package replica

// SetFlush replaces the store's Sync.
func (s *Server) SetFlush(flush func() error) { s.flush = flush }
