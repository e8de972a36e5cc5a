package node

import "github.com/meshnode/meshnode/internal/feature/resultcache"

// Cache holds results that programs have computed, for 30 days. Unlike a key's value, a result may
// be large, and may be lost. See [resultcache.Cache].
type Cache = resultcache.Cache

// Cache returns the result cache of the same region.
func (kv *KV) Cache() *Cache {
	return resultcache.New(kv.n.core.Entries, kv.n.core.Content, kv.n.core.Replicas)
}
