package lifetime

import "testing"

func TestBroadcastWakesOnlyEarlierWaiters(t *testing.T) {
	var b Broadcast
	b.Notify() // without waiters
	first, second := b.Next(), b.Next()
	b.Notify()
	<-first
	<-second
	select {
	case <-b.Next():
		t.Error("a waiter was woken by an earlier change")
	default:
	}
}
