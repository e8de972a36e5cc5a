package swim

import (
	"fmt"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
	"github.com/meshnode/meshnode/protocol"
)

// delegate implements memberlist's callbacks. They run with memberlist's locks held, so they must
// not call memberlist.
type delegate struct{ *Detector }

func (d *delegate) NodeMeta(limit int) []byte { return d.cfg.Meta().Encode(limit) }

func (d *delegate) NotifyMsg(b []byte) { d.broadcasts.receive(b) }

func (d *delegate) GetBroadcasts(overhead, limit int) [][]byte {
	return d.broadcasts.queue.GetBroadcasts(overhead, limit)
}

// chainsPerSync is how many chains a periodic push/pull carries.
const chainsPerSync = 8

func (d *delegate) LocalState(join bool) []byte {
	if join {
		return protocol.Encode(d.cfg.Roster.Welcome())
	}
	return protocol.Encode(d.cfg.Roster.Sample(chainsPerSync))
}

func (d *delegate) MergeRemoteState(b []byte, _ bool) {
	if _, err := d.cfg.Roster.Merge(b, d.cfg.Roster.Clock()); err != nil {
		d.cfg.Logger.Debug("failed to merge the roster", "err", err)
	}
	d.cfg.View.Refresh(time.Now())
}

// NotifyAlive refuses members that are malformed or removed, or that fail Config.CheckAlive.
func (d *delegate) NotifyAlive(n *memberlist.Node) error {
	p, err := peer.Decode(n.Name)
	if err != nil {
		return fmt.Errorf("a member's name: %w", err)
	}
	if p == d.cfg.Self {
		return nil
	}
	if _, err := view.DecodeMeta(n.Meta); err != nil {
		return err
	}
	if out := d.cfg.Roster.RemovalOf(p); out != nil {
		return out
	}
	return d.cfg.CheckAlive(p)
}

func (d *delegate) NotifyJoin(n *memberlist.Node) { d.up(n) }

func (d *delegate) NotifyUpdate(n *memberlist.Node) { d.up(n) }

func (d *delegate) up(n *memberlist.Node) {
	p, err := peer.Decode(n.Name)
	if err != nil {
		return
	}
	m, err := view.DecodeMeta(n.Meta)
	if err != nil {
		return
	}
	d.cfg.View.MarkUp(p, m, time.Now())
	if p == d.cfg.Self {
		return
	}
	d.cfg.Logger.Debug("member up", "peer", p, "name", m.Name, "boot", m.Boot)
	d.cfg.OnUp(p, m.Multiaddrs())
}

func (d *delegate) NotifyLeave(n *memberlist.Node) {
	p, err := peer.Decode(n.Name)
	if err != nil || p == d.cfg.Self {
		return
	}
	now := time.Now()
	if now.Before(d.activeUntil(p, now)) && d.cfg.View.Contest(p) {
		d.cfg.Logger.Debug("contesting the death of a member that is still sending", "peer", p)
		lifetime.Signal(d.contests)
	} else {
		d.cfg.Logger.Debug("member down", "peer", p)
		d.cfg.View.MarkDown(p, now)
	}
	d.cfg.OnDown(p)
}

func (d *delegate) AckPayload() []byte { return nil }

func (d *delegate) NotifyPingComplete(n *memberlist.Node, rtt time.Duration, payload []byte) {
	if string(payload) == syntheticAck {
		return // p did not answer
	}
	if p, err := peer.Decode(n.Name); err == nil {
		d.cfg.View.RecordRTT(p, rtt, time.Now())
	}
}
