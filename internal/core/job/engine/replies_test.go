package engine

import (
	"fmt"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

func TestReplyLimiterIsBounded(t *testing.T) {
	var r replyLimiter
	now := time.Unix(1e9, 0)
	for i := range maxReplies + 10 {
		to := replyKey{peer: peer.ID(fmt.Sprint(i))}
		if allowed := r.allow(now, to); allowed != (i < maxReplies) {
			t.Fatalf("reply %d: allowed=%v", i, allowed)
		} else if allowed {
			r.record(now, to)
		}
	}
	if allowed := r.allow(now.Add(replyEvery), replyKey{peer: "late"}); !allowed || len(r.last) != 0 {
		t.Errorf("after the period: allowed=%v, and %d replies are remembered", allowed, len(r.last))
	}
}
